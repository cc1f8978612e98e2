package lease

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestUnknownFieldsAreKept(t *testing.T) {
	const field = `"later":[9007199254740993]`
	s := memory.New(nil)
	b, ctx := host(s), t.Context()

	Ran(t, b, Request("done"), Success)
	broken := Acquired(t, b, Request(""))
	_, err := b.Break(ctx, "k", 0, "ops")
	testutil.Check(t, err)
	l := Acquired(t, b, Request("running"))
	testutil.Check(t, b.Pause(ctx, "k", backends.Pause{}))
	testutil.Check(t, b.Pause(ctx, "k", backends.Pause{}))

	Rewritten(t, s, strings.NewReplacer(`"runs":{`, `"runs":{`, "{", "{"+field+",").Replace)
	want := strings.Count(Stored(t, s, storage.KeyName("k")), field)

	testutil.Check(t, l.Renew(ctx, time.Minute))
	testutil.Check(t, b.Resume(ctx, "k"))
	testutil.Check(t, b.Record(ctx, backends.Record{Key: "k", Token: broken.Grant().Token, Outcome: backends.Lost}))
	if text := Stored(t, s, storage.KeyName("k")); strings.Count(text, field) != want {
		t.Errorf("want the field %d times in %s", want, text)
	}

	testutil.Check(t, l.Release(ctx, Success))
	for i := range 40 {
		Ran(t, b, Request(fmt.Sprint(i)), Success)
	}
	if text := Stored(t, s, storage.RunStateNames("k", "running", time.Now(), time.Now())[0]); !strings.Contains(text, field) {
		t.Errorf("the archived run state lacks the field: %s", text)
	}
}

func TestANewerFormatAsksForAnUpgrade(t *testing.T) {
	for _, text := range []string{`{"lockrun":2,"key":"k"}`, `{"pause":{"at":7},"slots":{},"lockrun":3}` + "\nmore"} {
		s := memory.New(nil)
		Rewritten(t, s, func(string) string { return text })

		_, err := host(s).Acquire(t.Context(), Request(""))
		if !errors.Is(err, backends.ErrVersion) || !backends.IsPermanent(err) ||
			!strings.Contains(err.Error(), "upgrade lockrun") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
