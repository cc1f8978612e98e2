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

// Watch prints the status again and again: in place on a terminal, and otherwise one below the other. It ends as
// Follow does.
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
	from    survey.Source
	cfg     *config.Config
	down    outage
	signals chan os.Signal
	status  string // the last answer
	at      string // its time
	gap     string // before the next table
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
		fmt.Fprintln(w, w.gap+w.at)
		w.gap = "\n"
	}
	fmt.Fprint(w, w.status)
}

// The alternate screen keeps what the user had on the terminal. On it, there is no cursor and lines do not wrap.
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

	// Clearing after a line that fills the screen's width would erase its last character.
	lines[len(lines)-1] = clearBelow + lines[len(lines)-1]
	fmt.Fprint(w, home+clearLine+strings.Join(lines, "\n"+clearLine))
}

func (w *watcher) takeScreen() {
	signal.Notify(w.signals, unix.SIGWINCH)
	if !signal.Ignored(unix.SIGTSTP) { // as under a shell without job control
		signal.Notify(w.signals, unix.SIGTSTP)
	}

	fmt.Fprint(w, enterScreen)
}

func (w *watcher) returnScreen() {
	signal.Stop(w.signals)
	fmt.Fprint(w, leaveScreen)
	_ = w.Flush() // the next one returns the same error
}

// wait returns when it is time for a new picture.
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

// suspend gives the terminal back for as long as Ctrl-Z has lockrun stopped.
func (w *watcher) suspend(ctx context.Context) {
	continued, stop := signal.NotifyContext(ctx, unix.SIGCONT)
	defer stop()

	w.returnScreen()
	_ = unix.Kill(os.Getpid(), unix.SIGSTOP) // a process may always signal itself
	<-continued.Done()
	w.takeScreen()
}
