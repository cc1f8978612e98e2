package observe

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/config"
)

func TestTraceparent(t *testing.T) {
	const trace, parent = "0123456789abcdef0123456789abcdef", "00000000000000a1"
	const ids = "-" + trace + "-" + parent + "-"

	for text, valid := range map[string]bool{
		"00" + ids + "01": true, "00" + ids + "00": true, "01" + ids + "01-more": true,

		"": false, "00" + ids + "01-more": false, "ff" + ids + "01": false, "00" + ids + "1": false, "00" + ids + "zz": false,
		strings.ToUpper("00" + ids + "01"):                     false,
		"00-" + strings.Repeat("0", 32) + "-" + parent + "-01": false,
		"00-" + trace + "-" + strings.Repeat("0", 16) + "-01":  false,
	} {
		gotTrace, gotParent, _ := parseTraceparent(text)
		if got := fmt.Sprintf("%x%x", gotTrace, gotParent); valid && got != trace+parent || !valid && got != "" {
			t.Errorf("%q gives %q", text, got)
		}
	}
}

func TestInvalidHeaderListIsOmittedFromError(t *testing.T) {
	for _, list := range []string{"hunter2", "Basic hunter2==", "a=hunter2%", "a=hunter2%0A"} {
		_, err := exporterHeader([]string{"OTEL_EXPORTER_OTLP_HEADERS=" + list})
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", list, err)
		}
	}
}

func TestJobInheritsTraceContext(t *testing.T) {
	const parent = "00-0123456789abcdef0123456789abcdef-00000000000000a1-"

	for inherited, want := range map[string]string{
		parent + "00": "-01", parent + "01": "-01", parent + "02": "-03", parent + "ff": "-03",
		"": "-01 TRACESTATE=", "nonsense": "-01 TRACESTATE=",
	} {
		span := StartSpan(&config.Config{Trace: "http://127.0.0.1:1"}, []string{"TRACEPARENT=" + inherited, "TRACESTATE=a=b"})
		if got := strings.Join(span.Variables(), " "); !strings.HasSuffix(got, want) {
			t.Errorf("with TRACEPARENT=%q: got %q, want suffix %q", inherited, got, want)
		}
	}
}

func TestResourceAttributes(t *testing.T) {
	const usual = "[{host.name web-1} {service.name lockrun}]"

	for _, c := range []struct {
		list, service, want string
		wrong               bool
	}{
		{want: usual},
		{list: " env = a%2Cb+c ,, host.name=pod", want: "[{env a,b+c} {host.name pod} {service.name lockrun}]"},
		{list: "service.name=a,service.name=b", want: "[{host.name web-1} {service.name b}]"},
		{list: "service.name=a", service: "b", want: "[{host.name web-1} {service.name b}]"},
		{list: "env=staging,oops", want: usual, wrong: true},
		{list: "env=100%", want: usual, wrong: true},
	} {
		attributes, err := resourceOf([]string{"OTEL_RESOURCE_ATTRIBUTES=" + c.list, "OTEL_SERVICE_NAME=" + c.service}, "web-1")

		var got []string
		for _, a := range attributes {
			got = append(got, "{"+a.Key+" "+a.Value.GetStringValue()+"}")
		}
		if fmt.Sprint(got) != c.want || (err != nil) != c.wrong {
			t.Errorf("%+v gives %v, %v", c, got, err)
		}
	}
}
