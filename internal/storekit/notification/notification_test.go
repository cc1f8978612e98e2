package notification

import (
	"encoding/base64"
	"reflect"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func TestOpenRequiresThePreviousVersion(t *testing.T) {
	written := backends.Item{Name: "k/a", Version: "second", Data: []byte("secret\nlines")}
	sealed := Seal(Awaited(t.Context()), "first", written)

	if got, ok := Open(sealed, "k/a", "first"); !ok || !reflect.DeepEqual(got, written) {
		t.Errorf("Open = %+v, %v", got, ok)
	}
	if raw, _ := base64.StdEncoding.DecodeString(sealed); strings.Contains(string(raw), "sec") {
		t.Errorf("the sealed notification contains plaintext: %q", raw)
	}

	for why, c := range map[string][3]string{
		"another version": {sealed, "k/a", "other"},
		"another name":    {sealed, "k/b", "first"},
		"truncated":       {sealed[:len(sealed)-4], "k/a", "first"},
		"empty":           {"", "k/a", "first"},
		"plain text":      {"second\n{}", "k/a", "first"},
	} {
		if got, ok := Open(c[0], c[1], c[2]); ok {
			t.Errorf("%s: opened as %+v", why, got)
		}
	}
}

func TestWritesWithoutANotification(t *testing.T) {
	written := backends.Item{Name: "k/a", Version: "second"}

	if sealed := Seal(t.Context(), "first", written); sealed != "" {
		t.Errorf("Seal without a waiter = %q, want no notification", sealed)
	}
	if sealed := Seal(Awaited(t.Context()), "", written); sealed != "" {
		t.Errorf("Seal without a previous version = %q, want no notification", sealed)
	}
}
