// Package show prints the output of status, history, logs, check and doctor: tables for people, JSON for scripts.
package show

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// Page is buffered stdout. Flush reports any write error.
type Page struct {
	*bufio.Writer
	asJSON   bool // one object per line, for scripts
	terminal bool
	color    bool
	width    int // 0 means unlimited
}

// NewPage returns a page for out. It honours NO_COLOR and TERM=dumb.
func NewPage(out *os.File, env []string, asJSON bool) *Page {
	p := &Page{Writer: bufio.NewWriter(out), asJSON: asJSON}
	if size, err := unix.IoctlGetWinsize(ui.FdOf(out), unix.TIOCGWINSZ); err == nil {
		p.terminal, p.width = true, int(size.Col)
		p.color = config.Variable(env, "NO_COLOR") == "" && config.Variable(env, "TERM") != "dumb"
	}
	return p
}

// JSONLines prints each record, state or check as one line of JSON.
func JSONLines[T any](w io.Writer, all []T) {
	for _, v := range all {
		line, err := ui.JSON(v)
		if err != nil {
			panic(err) // a bug: they consist of strings and finite numbers
		}
		fmt.Fprintf(w, "%s\n", line)
	}
}
