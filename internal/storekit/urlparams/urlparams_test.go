package urlparams

import (
	"net/url"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func TestTranslate(t *testing.T) {
	table := Table{
		Own:     []string{"tls", "ca"},
		Kept:    "rare",
		Ignored: "pool",
		Renamed: map[string]string{"root": "ca"},
		TLS: map[string]Values{
			"ssl":    Switch(On, Off),
			"verify": Switch(On, NoChecks),
			"name":   Switch(On, NoName),
			"mode":   {"required": SkipVerify, "full": VerifyFull},
		},
	}

	for query, want := range map[string]string{
		"pool=3&root=x&rare=1":      "ca=x&rare=1",
		"ssl=True":                  "tls=true",
		"ssl=1&tls=false":           "tls=true",
		"ssl=1&tls=verify-ca":       "tls=verify-ca",
		"ssl=1&name=0":              "tls=verify-ca",
		"ssl=1&name=0&verify=0":     "tls=skip-verify",
		"ssl=0&verify=0":            "tls=false",
		"mode=REQUIRED&tls=true":    "tls=true",
		"mode=full&tls=skip-verify": "tls=true",
		"mode=full&mode=required":   "tls=true",
		"mode=ful":                  `mode cannot be "ful"; use one of full, required`,
		"poool=3":                   `unknown parameter "poool"; supported parameters: tls, ca`,
		"root=x&ca=y":               "parameter ca is given more than once; remove the duplicate",
	} {
		u, err := backends.ParseURL("x://h?" + query)
		if err != nil {
			t.Fatal(err)
		}

		var got string
		if ours, err := table.Translate(u, Nothing); err != nil {
			got = strings.TrimPrefix(err.Error(), "x URL: ")
		} else {
			got = url.Values(ours.Query).Encode()
		}

		if got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
