package lease

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
)

func stored(t *testing.T, s backends.Store, name string) string {
	t.Helper()
	items, _, err := s.Load(t.Context(), name)
	must(t, err)
	return string(items[0].Data)
}

// rewritten changes the document of k, as another release would.
func rewritten(t *testing.T, s backends.Store, change func(string) string) {
	t.Helper()
	items, _, err := s.Load(t.Context(), KeyName("k"))
	must(t, err)

	_, _, err = s.Swap(t.Context(), KeyName("k"), items[0].Version, []byte(change(string(items[0].Data))))
	must(t, err)
}

func TestUnknownFieldsAreKept(t *testing.T) {
	const field = `"later":[9007199254740993]`
	s := memory.New(nil)
	b, ctx := host(s), t.Context()

	ran(t, b, request("done"), success)
	broken := acquired(t, b, request(""))
	_, err := b.Break(ctx, "k", 0, "ops")
	must(t, err)
	l := acquired(t, b, request("running"))
	must(t, b.Pause(ctx, "k", backends.Pause{}))
	must(t, b.Pause(ctx, "k", backends.Pause{}))

	rewritten(t, s, strings.NewReplacer(`"runs":{`, `"runs":{`, "{", "{"+field+",").Replace)
	want := strings.Count(stored(t, s, KeyName("k")), field)

	must(t, l.Renew(ctx, time.Minute))
	must(t, b.Resume(ctx, "k"))
	must(t, b.Record(ctx, backends.Record{Key: "k", Token: broken.Grant().Token, Outcome: backends.Lost}))
	if text := stored(t, s, KeyName("k")); strings.Count(text, field) != want {
		t.Errorf("want the field %d times in %s", want, text)
	}

	must(t, l.Release(ctx, success))
	for i := range 40 {
		ran(t, b, request(fmt.Sprint(i)), success)
	}
	if text := stored(t, s, runNames("k", "running", time.Now(), time.Now())[0]); !strings.Contains(text, field) {
		t.Errorf("the archived mark is %s", text)
	}
}

func TestANewerFormatAsksForAnUpgrade(t *testing.T) {
	for _, text := range []string{`{"lockrun":2,"key":"k"}`, `{"pause":{"at":7},"slots":{},"lockrun":3}` + "\nmore"} {
		s := memory.New(nil)
		rewritten(t, s, func(string) string { return text })

		_, err := host(s).Acquire(t.Context(), request(""))
		if !errors.Is(err, backends.ErrVersion) || !backends.IsPermanent(err) ||
			!strings.Contains(err.Error(), "upgrade lockrun") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestAHolderPutsBackWhatAnOlderReleaseDropped(t *testing.T) {
	s := memory.New(nil)
	l := acquired(t, host(s), request(""))
	rewritten(t, s, strings.NewReplacer(`,"limit":1`, "").Replace)

	must(t, l.Renew(t.Context(), time.Minute))

	shared := request("")
	shared.Slots = 2
	if _, err := host(s).Acquire(t.Context(), shared); err == nil {
		t.Error("the holder is not alone")
	}
}

func TestSuccessesThatAnOlderReleaseCopiedAreDone(t *testing.T) {
	s := memory.New(nil)
	b := host(s)
	for i := range 30 {
		rec := backends.Record{Key: "k", RunID: fmt.Sprint(i), Outcome: backends.Succeeded, Backend: "redis://r"}
		must(t, b.Record(t.Context(), rec))
		rewritten(t, s, func(text string) string {
			return regexp.MustCompile(`"runs":\{.*?\}\},|,"unmarked":\d+`).ReplaceAllString(text, "")
		})
	}

	for id, want := range map[string]string{"0": "done", "29": "done", "30": ""} {
		if err := as[backends.Prober](b).Probe(t.Context(), request(id)); said(err) != want {
			t.Errorf("run %s: %v", id, err)
		}
	}
}
