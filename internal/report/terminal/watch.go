package terminal

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// Watch prints the status repeatedly, redrawing it in place on a terminal and appending it
// otherwise. It runs until ctx is cancelled or stdout fails, and returns a store error only if the
// initial read fails.
func Watch(ctx context.Context, from survey.Source, cfg *config.Config, p *Page, printer Printer) error {
	w := &watcher{Page: p, from: from, cfg: cfg, down: outage{printer: printer}, signals: make(chan os.Signal, 2)}
	if err := w.read(ctx); err != nil {
		return err
	}

	draw := w.drawBelow
	if p.height > 0 && !p.dumb && !p.asJSON {
		w.takeScreen()
		defer w.returnScreen()
		draw = w.drawInPlace
	}

	var err error
	for ctx.Err() == nil {
		draw(err)
		if p.Flush() != nil {
			break
		}

		w.wait(ctx)
		err = w.read(ctx)
	}

	return nil
}

type watcher struct {
	*Page
	from      survey.Source
	cfg       *config.Config
	down      outage
	signals   chan os.Signal
	status    string // the output of the last successful read
	at        string // when status was read
	separator string // printed before the next table
}

func (w *watcher) read(ctx context.Context) error {
	w.measure()

	var text strings.Builder
	draft := *w.Page
	draft.Writer = bufio.NewWriter(&text)
	if _, err := Status(ctx, w.from, w.cfg, &draft, IsHeld); err != nil {
		return err
	}

	err := draft.Flush()
	w.status, w.at = text.String(), time.Now().UTC().Format(time.RFC3339)

	return err
}

func (w *watcher) drawBelow(err error) {
	w.down.note(err)
	if err != nil {
		return
	}

	if !w.asJSON {
		fmt.Fprintln(w, w.separator+w.at)
		w.separator = "\n"
	}
	fmt.Fprint(w, w.status)
}

// ANSI escape sequences. enterScreen switches to the alternate screen, which preserves the
// terminal's contents, and also hides the cursor and disables line wrapping.
const (
	enterScreen = "\x1b[?7l\x1b[?1049h\x1b[?25l"
	leaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	home        = "\x1b[H"
	clearLine   = "\x1b[K"
	clearBelow  = "\x1b[J"
)

func (w *watcher) drawInPlace(err error) {
	lines := []string{fmt.Sprintf("lockrun status, every %s: %s", ui.Duration(w.cfg.Interval), w.at), ""}
	if err != nil {
		lines[1] = "not up to date: " + ui.OneLine(err.Error())
	}
	lines = append(lines, strings.Split(strings.TrimSuffix(w.status, "\n"), "\n")...)

	if room := max(w.height, 1) - 1; len(lines) > room+1 {
		lines = append(lines[:room], fmt.Sprintf("... and %d more", len(lines)-room))
	}

	// Clear before writing each line, because clearing after a full-width line would erase its last
	// character.
	lines[len(lines)-1] = clearBelow + lines[len(lines)-1]
	fmt.Fprint(w, home+clearLine+strings.Join(lines, "\n"+clearLine))
}

func (w *watcher) takeScreen() {
	signal.Notify(w.signals, unix.SIGWINCH)
	if !signal.Ignored(unix.SIGTSTP) { // ignored under a shell without job control
		signal.Notify(w.signals, unix.SIGTSTP)
	}

	fmt.Fprint(w, enterScreen)
}

func (w *watcher) returnScreen() {
	signal.Stop(w.signals)
	fmt.Fprint(w, leaveScreen)
	_ = w.Flush() // the next Flush returns the same error
}

// wait blocks until the next redraw is due, a signal arrives or ctx is cancelled.
func (w *watcher) wait(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(w.cfg.Interval):
	case sig := <-w.signals:
		if sig == unix.SIGTSTP {
			w.suspend(ctx)
		}
	}
}

// suspend handles Ctrl-Z. It restores the terminal, stops the process, and returns to the alternate
// screen after SIGCONT.
func (w *watcher) suspend(ctx context.Context) {
	continued, stop := signal.NotifyContext(ctx, unix.SIGCONT)
	defer stop()

	w.returnScreen()
	_ = unix.Kill(os.Getpid(), unix.SIGSTOP) // a process may always signal itself
	<-continued.Done()
	w.takeScreen()
}
