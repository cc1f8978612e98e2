// Package terminal prints the reports of the status, history, hosts, logs, check and doctor
// commands, as text for people or as JSON for scripts.
package terminal

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// Page is buffered standard output, together with the properties of its terminal. Flush reports any
// write error.
type Page struct {
	*bufio.Writer
	asJSON        bool // one object per line, for scripts
	terminal      bool
	color         bool
	dumb          bool
	fd            int
	width, height int // 0 means unlimited
}

// NewPage returns a page for out. It honours NO_COLOR and TERM=dumb.
func NewPage(out *os.File, env []string, asJSON bool) *Page {
	p := &Page{Writer: bufio.NewWriter(out), asJSON: asJSON, fd: ui.FdOf(out), dumb: config.Variable(env, "TERM") == "dumb"}
	p.measure()
	p.color = p.terminal && !p.dumb && config.Variable(env, "NO_COLOR") == ""

	return p
}

// measure detects whether p is a terminal, and reads the window size if it is.
func (p *Page) measure() {
	size, err := unix.IoctlGetWinsize(p.fd, unix.TIOCGWINSZ)
	if err == nil {
		p.terminal, p.width, p.height = true, int(size.Col), int(size.Row)
	}
}

// JSONLines prints each record, state or check as one line of JSON.
func JSONLines[T any](w io.Writer, all []T) {
	for _, v := range all {
		line, err := ui.JSON(v)
		if err != nil {
			panic(err) // unreachable: the values contain only strings and finite numbers
		}
		fmt.Fprintf(w, "%s\n", line)
	}
}
