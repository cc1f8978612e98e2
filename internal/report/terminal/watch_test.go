package terminal

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// flakyStore fails its second and third surveys, and calls end at the fifth. It also serves as the
// Printer.
type flakyStore struct {
	survey.Source
	surveys  int
	end      func()
	messages []string
}

func (s *flakyStore) Survey(ctx context.Context, sel core.Selection) iter.Seq2[*core.Entry, error] {
	s.surveys++
	switch s.surveys {
	case 2, 3:
		return func(yield func(*core.Entry, error) bool) { yield(nil, errors.New("no answer")) }
	case 5:
		s.end()
	}

	return s.Source.Survey(ctx, sel)
}

func (s *flakyStore) Warn(format string, a ...any) {
	s.messages = append(s.messages, fmt.Sprintf(format, a...))
}
func (s *flakyStore) Notice(format string, a ...any) { s.Warn(format, a...) }

// watched runs Watch for five keys on a screen of the given height, and returns its output and its
// messages.
func watched(t *testing.T, height int) (printed, messages string) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var out strings.Builder
	s := &flakyStore{Source: core.Of(lease.New(memory.New(nil), backends.Options{})), end: cancel}
	p := &Page{Writer: bufio.NewWriter(&out), fd: -1, height: height}

	if err := Watch(ctx, s, &config.Config{Keys: strings.Fields("a b c d e"), Interval: time.Millisecond}, p, s); err != nil {
		t.Fatal(err)
	}

	return out.String(), strings.Join(s.messages, "; ")
}

func TestWatchSurvivesAnOutage(t *testing.T) {
	out, messages := watched(t, 0)

	if strings.Count(out, "KEY") != 2 || strings.Contains(out, "\x1b") || messages != "trying again: no answer; the store is available again" {
		t.Errorf("unexpected output %q or messages %q", out, messages)
	}
}

func TestWatchFitsAndRestoresTheTerminal(t *testing.T) {
	out, messages := watched(t, 6)

	if !strings.HasPrefix(out, enterScreen) || !strings.HasSuffix(out, leaveScreen) || messages != "" ||
		strings.Count(out, "... and 3 more") != 4 || strings.Count(out, "not up to date: no answer") != 2 {
		t.Errorf("unexpected output %q or messages %q", out, messages)
	}
}
