package backends

import (
	"errors"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	for raw, want := range map[string]URL{
		"sqlite:///var/lib/x.db":            {Scheme: "sqlite", Path: "/var/lib/x.db"},
		"sqlite:///srv/a@b/x.db":            {Scheme: "sqlite", Path: "/srv/a@b/x.db"},
		"sqlite:///a%20b%3F.db":             {Scheme: "sqlite", Path: "/a b?.db"},
		"REDIS://h":                         {Scheme: "redis", Hosts: []string{"h"}},
		"redis://:p%40ss@h:1/2":             {Scheme: "redis", Password: "p@ss", HasPassword: true, Hosts: []string{"h:1"}, Path: "/2"},
		"mysql://u@[::1]:3306/db":           {Scheme: "mysql", User: "u", Hosts: []string{"[::1]:3306"}, Path: "/db"},
		"redis+sentinel://s1:1,s2:2/m":      {Scheme: "redis+sentinel", Hosts: []string{"s1:1", "s2:2"}, Path: "/m"},
		"redis://u:a:b=c&d@h":               {Scheme: "redis", User: "u", Password: "a:b=c&d", HasPassword: true, Hosts: []string{"h"}},
		"redis://u:%23%20%2f%3f%c3%bc%25@h": {Scheme: "redis", User: "u", Password: "# /?ü%", HasPassword: true, Hosts: []string{"h"}},
	} {
		u, err := ParseURL(raw)
		if err != nil {
			t.Errorf("ParseURL(%q): %v", raw, err)
			continue
		}
		u.Query = nil
		if !reflect.DeepEqual(*u, want) {
			t.Errorf("ParseURL(%q) = %+v, want %+v", raw, *u, want)
		}
	}
}

func TestAmbiguousPasswordsAreRefusedAndNotEchoed(t *testing.T) {
	for _, special := range []string{"#", "@", "/", "%", "%zz", "?", " ", "ü", "\n", "\\", "[", "@@", "/@", "?@"} {
		secret := "sEcReT" + special + "tAiL"
		raw := "redis://user:" + secret + "@h1:6379/0"
		_, err := ParseURL(raw)
		var usage *UsageError
		if !errors.As(err, &usage) {
			t.Errorf("%q is accepted", raw)
			continue
		}
		for _, s := range []string{err.Error(), Redact(raw)} {
			if strings.Contains(s, "sEcReT") || strings.Contains(s, "tAiL") {
				t.Errorf("%q is echoed in %q", raw, s)
			}
		}
		if !strings.Contains(err.Error(), "encode") {
			t.Errorf("error %q does not suggest percent-encoding", err)
		}
	}
}

func TestURLsRefused(t *testing.T) {
	for _, raw := range []string{"", "lockrun.db", "/var/lib/x.db", "sqlite:x", "://h", "redis://h:port", "redis://h:1:2",
		"redis://[::1", "redis://[::1]x", "redis://h1,,h2", "kafka://u@/t", "redis://%00", "sqlite:///a%00b", "sqlite:///a%zz", "redis://h?a=%zz", "redis://h?a;b"} {
		var usage *UsageError
		if u, err := ParseURL(raw); !errors.As(err, &usage) {
			t.Errorf("ParseURL(%q) = %+v, %v; want *UsageError", raw, u, err)
		}
	}
}

func TestPortsRefused(t *testing.T) {
	for _, raw := range []string{"redis://h:99999", "redis://h:65536/0", "kafka://a:1,b:0/t", "zookeeper://[::1]:70000/x"} {
		if _, err := ParseURL(raw); err == nil || !strings.Contains(err.Error(), "the port must be a number from 1 to 65535") {
			t.Errorf("ParseURL(%q): %v", raw, err)
		}
	}
	for _, raw := range []string{"redis://h:65535", "redis://h:1", "redis://h:06379", "redis://[::1]"} {
		if _, err := ParseURL(raw); err != nil {
			t.Errorf("ParseURL(%q): %v", raw, err)
		}
	}
}

// An error about a host mentions passwords only if the URL may have one.
func TestBadHosts(t *testing.T) {
	for raw, want := range map[string]string{
		"zookeeper://h1,,h2/x":         "each host must have the form name",
		"zookeeper://h1,/x":            "each host must have the form name",
		"zookeeper://h1:abc/x":         "the port must be a number",
		"etcd://https://h1:2379/x":     "the URL contains a second scheme; use only host:port after etcd://",
		"kafka://SASL_SSL://b:9092/x":  "the URL contains a second scheme",
		"zookeeper://:2181/x":          "each host must have the form name",
		"zookeeper://fe80::1:2181/x":   "[address]:port",
		"zookeeper://u:p@h1,,h2/x":     "if the password contains special characters, percent-encode",
		"zookeeper://u@sEcReT:tAiL/x":  "the port must be a number from 1 to 65535; correct the URL; if the password contains special characters, percent-encode",
		"zookeeper://:sEc@ReT:tAiL/x/": "if the password contains special characters, percent-encode",
	} {
		_, err := ParseURL(raw)
		var usage *UsageError
		if !errors.As(err, &usage) || !strings.Contains(err.Error(), want) {
			t.Errorf("ParseURL(%q): %v, want %q", raw, err, want)
			continue
		}
		if strings.Contains(err.Error(), "password") != strings.Contains(raw, "@") || strings.Contains(err.Error(), "ReT") || strings.Contains(err.Error(), "tAiL") {
			t.Errorf("ParseURL(%q): %v", raw, err)
		}
	}
}

func TestUnknownParametersAreNamed(t *testing.T) {
	u, err := ParseURL("redis://h?tls=true&prefix=x&wat=sEcReT")
	if err != nil {
		t.Fatal(err)
	}
	err = u.Only("tls", "prefix")
	if err == nil || !strings.Contains(err.Error(), `"wat"`) || strings.Contains(err.Error(), "sEcReT") {
		t.Errorf("Only = %v, want the name of the parameter and not its value", err)
	}
	if err := u.Only("tls", "prefix", "wat"); err != nil {
		t.Error(err)
	}
	if u.Param("tls") != "true" || u.Param("none") != "" {
		t.Error("Param returned a wrong value")
	}
	if u, _ = ParseURL("redis://h?tls=true&tls=false"); u.Only("tls") == nil {
		t.Error("a parameter given twice is accepted")
	}
}

func TestRedact(t *testing.T) {
	for raw, want := range map[string]string{
		"redis://u:sEcReT@h:1/0?ca=/x": "redis://u@h:1/0",
		"redis://:sEcReT@h":            "redis://h",
		"redis://u:sEc@ReT@h":          "redis://...",
		"sEcReT":                       "...",
		"sqlite:///a%20b":              "sqlite:///a%20b",
	} {
		if got := Redact(raw); got != want {
			t.Errorf("Redact(%q) = %q, want %q", raw, got, want)
		}
	}
}

func TestURLsOfOtherPrograms(t *testing.T) {
	for theirs, ours := range map[string]string{
		"sqlite:/a b%.db":               "sqlite:///a%20b%25.db",
		"valkey://h":                    "redis://h",
		"valkeys+cluster://h":           "rediss+cluster://h",
		"mariadb://u@h/db":              "mysql://u@h/db",
		"mysql+pymysql://u@h/db":        "mysql://u@h/db",
		"mysql://u:p@tcp(h:1)/db":       "mysql://u:p@h:1/db",
		"postgresql+psycopg2://u@h/db":  "postgresql://u@h/db",
		"postgres:///db?user=u&host=/s": "postgres://u@/db?host=/s",

		"jdbc:postgresql://h/db?user=u&password=a+b": "postgresql://u:a+b@h/db",
	} {
		got, err1 := ParseURL(theirs)
		want, err2 := ParseURL(ours)
		if err := errors.Join(err1, err2); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("ParseURL(%s) = %#v, %v", theirs, got, err)
		}
	}

	for raw, hint := range map[string]string{"u:p@tcp(h:1)/db": "mysql://user@", "sqlite:x.db": "three slashes"} {
		if _, err := ParseURL(raw); err == nil || !strings.Contains(err.Error(), hint) {
			t.Errorf("%s: %v, want %q", raw, err, hint)
		}
	}
}

var withoutSecrets = map[string]string{
	"redis://u:sEcReT@h/1?prefix=a%3A":                      "redis://u@h/1?prefix=a%3A",
	"valkey://sEcReT@h":                                     "valkey://@h",
	"redis+quorum://sEcReT@a,b,c":                           "redis+quorum://@a,b,c",
	"tls://sEcReT@h":                                        "tls://@h",
	"nats://sEcReT@h/b":                                     "nats://@h/b",
	"postgres://u@h/db?pass%77ord=sEcReT":                   "postgres://u@h/db",
	"jdbc:postgresql://h/db?sslpassword=sEcReT&ssl=true":    "jdbc:postgresql://h/db?ssl=true",
	"redis+sentinel://h/m?sentinel_password_file=/f":        "redis+sentinel://h/m?sentinel_password_file=/f",
	"azblob://a/c?endpoint=https://h/a%3Fsig%3DsEcReT&ca=x": "azblob://a/c?endpoint=https%3A%2F%2Fh%2Fa&ca=x",
	"sqlite:///a:b@c.db":                                    "sqlite:///a:b@c.db",
	"redis://u:sEcReT@x@h":                                  "",
}

func TestWithoutSecrets(t *testing.T) {
	for raw, want := range withoutSecrets {
		if got := WithoutSecrets(raw); got != want {
			t.Errorf("WithoutSecrets(%q) = %q, want %q", raw, got, want)
		}
		if got := Redact(raw); strings.Contains(got, "sEcReT") {
			t.Errorf("Redact(%q) = %q", raw, got)
		}
	}
}

// A URL is either rejected with a one-line error, or still refers to the same store after its
// secrets are removed.
func FuzzParseURL(f *testing.F) {
	for _, raw := range []string{"a://[::1]:2", "x://%00", "mysql://u@tcp(h:1)/db", "postgres://%2Frun:1/db", "redis://:p@/?socket=/s"} {
		f.Add(raw)
	}

	random := rand.New(rand.NewPCG(1, 2))
	pieces := strings.Fields("@ : / ? & = , + [ ] % %40 %2F %3A :// tcp( user= password=")
	for _, raw := range slices.Sorted(maps.Keys(withoutSecrets)) {
		f.Add(raw)

		for range 100 {
			at := random.IntN(len(raw))
			f.Add(raw[:at] + pieces[random.IntN(len(pieces))] + raw[min(at+random.IntN(4), len(raw)):])
		}
	}

	f.Fuzz(func(t *testing.T, raw string) {
		u, err := ParseURL(raw)
		if err != nil {
			if !errors.As(err, new(*UsageError)) || strings.ContainsAny(err.Error(), "\n\x00") {
				t.Fatalf("%q: %v", raw, err)
			}
			return
		}

		forms := []string{WithoutSecrets(raw), u.String()}
		if strings.Contains(u.String(), "=...") { // a misplaced secret is omitted, even from a host or path
			forms = forms[:1]
		}

		for _, public := range forms {
			again, err := ParseURL(public)
			if err != nil || again.HasPassword || again.Path != u.Path || !slices.Equal(again.Hosts, u.Hosts) {
				t.Fatalf("%q became %q, which parses as %#v, %v", raw, public, again, err)
			}
			if again.User != u.User && !(again.User == "" && u.userMayBeSecret()) {
				t.Fatalf("%q became %q, which has a different user", raw, public)
			}
		}
	})
}

func TestARNErrorSuggestsAURL(t *testing.T) {
	const arn = "arn:aws:dynamodb:eu-west-1:123456789012:table/locks"

	for _, raw := range []string{arn, "dynamodb://" + arn} {
		if _, err := ParseURL(raw); err == nil || !strings.Contains(err.Error(), "dynamodb://TABLE?region=") {
			t.Errorf("%s: %v", raw, err)
		}
	}
}

func TestTextLikeASecretParameterKeepsItsMeaning(t *testing.T) {
	for _, c := range []struct{ raw, shown, inherited string }{
		{"postgres://app:a;password=b@h/ops", "postgres://app@h/ops", "postgres://app@h/ops"},
		{"mysql://app@h/ops?password=a,token=b", "mysql://app@h/ops", "mysql://app@h/ops"},
		{"postgres://h/ops?sslpassword=a?pwd=b", "postgres://h/ops", "postgres://h/ops"},
		{"postgres://h/ops,user=a?options=a,passwords=b", "postgres://h/ops,user=a", "postgres://h/ops,user=a?options=a,passwords=b"},
		{"sqlite:///a&password=b", "sqlite:///a&password=b", "sqlite:///a&password=b"},
		{"s3://bucket/token=a", "s3://bucket/token=a", "s3://bucket/token=a"},
		{"etcd://h/a&password=b", "etcd://h/a&password=...", "etcd://h/a&password=b"},
		{"redis://h?prefix=a,token=b", "redis://h", "redis://h?prefix=a,token=b"},
		{"redis://h?client_name=a?password=b&db=1", "redis://h", "redis://h?client_name=a%3Fpassword%3D...&db=1"},
	} {
		if shown, inherited := Redact(c.raw), WithoutSecrets(c.raw); shown != c.shown || inherited != c.inherited {
			t.Errorf("%s is shown as %s, and inherited as %s", c.raw, shown, inherited)
		}
	}
}

func TestBlanksSeparatePostgresOptions(t *testing.T) {
	const url = "postgres://app@db/jobs?options=-c%20app.token%3D1"
	if got := WithoutSecrets(url); got != url {
		t.Errorf("got %q, want the URL unchanged", got)
	}
}
