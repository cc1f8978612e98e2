package kafka

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestPlainNeedsConsentOrPrivacy(t *testing.T) {
	testserver.Isolate(t, func() {
		const password = "password-on-the-wire"
		users, certs := map[string]string{"app": password}, testserver.NewCerts(t)

		// logIn returns nil if the broker has accepted the user, and has reported the missing topic.
		logIn := func(addr, query string) error {
			_, _, err := driver.Open(t, "kafka://app:"+password+"@"+addr+"/missing"+query).Load(t.Context(), "k")
			if err != nil && strings.Contains(err.Error(), "the topic does not exist") {
				return nil
			}
			return err
		}
		wantRefusal := func(err error) {
			t.Helper()
			if !backends.IsPermanent(err) || !strings.Contains(err.Error(), "add sasl=plain") {
				t.Errorf("got %v, want a refusal that names sasl=plain", err)
			}
		}

		broker := testserver.StartKafka(t, testserver.KafkaConfig{Users: users, OnlyPlain: true})
		proxy := testserver.StartRemoteProxy(t, broker.Addr())

		wantRefusal(logIn(proxy.Addr(), ""))
		if strings.Contains(proxy.TakeTraffic(), password) {
			t.Error("the proxy can read the password")
		}
		if err := logIn(proxy.Addr(), "?sasl=plain"); err != nil || !strings.Contains(proxy.TakeTraffic(), password) {
			t.Errorf("with sasl=plain, the password has not been sent or accepted: %v", err)
		}
		if err := logIn(broker.Addr(), ""); err != nil {
			t.Errorf("on loopback: %v", err)
		}
		broker.Kill()

		proxy.Redirect(testserver.StartKafka(t, testserver.KafkaConfig{Users: users, OnlyPlain: true, TLS: certs}).Addr())
		wantRefusal(logIn(proxy.Addr(), "?tls=skip-verify"))
		for _, query := range []string{"?tls=verify-ca&ca=", "?tls=true&server_name=localhost&ca="} {
			if err := logIn(proxy.Addr(), query+certs.File); err != nil {
				t.Errorf("with %s: %v", query, err)
			}
		}
	})
}
