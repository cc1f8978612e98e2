package terminal

import (
	"bufio"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/creack/pty"
)

// printed returns what print writes to a copy of p.
func printed(p Page, print func(*Page)) string {
	var b strings.Builder
	p.Writer = bufio.NewWriter(&b)
	print(&p)
	_ = p.Flush()
	return b.String()
}

func TestTableFitsATerminal(t *testing.T) {
	tab := &table{head: []string{"KEY", "STATE", "HOLDER"}, shrink: []int{0, 2}}
	tab.row(strings.Repeat("schlüssel", 10), "held", "x\x1b[2J\nfake-key  free")
	tab.row("k", "free", "")
	for _, width := range []int{200, 80, 60, 40} {
		got := printed(Page{width: width}, tab.print)
		lines := strings.Split(strings.TrimSuffix(got, "\n"), "\n")
		if len(lines) != 3 {
			t.Fatalf("width %d: got %q, want 3 lines", width, got)
		}
		for _, l := range lines {
			if n := utf8.RuneCountInString(l); n > width || strings.ContainsAny(l, "\x1b") || strings.HasSuffix(l, " ") {
				t.Errorf("width %d: line of %d characters is too long, unescaped or has trailing space: %q", width, n, l)
			}
		}
		if cut := strings.Contains(got, "…"); cut != (width < 130) {
			t.Errorf("width %d: got %q, want truncation only below 130 columns", width, got)
		}
	}
	if got := printed(Page{width: 0}, tab.print); strings.Contains(got, "…") {
		t.Errorf("truncated without a terminal: %q", got)
	}
}

func TestTableHidesOptionalColumns(t *testing.T) {
	tab := &table{head: []string{"KEY", "STATE", "RUN ID", "REASON"}, shrink: []int{3}, optional: []int{3, 2}}
	tab.row("k", "held", "", "because of something long")
	for width, want := range map[int]string{
		0:  "KEY  STATE  REASON\nk    held   because of something long\n",
		21: "KEY  STATE  REASON\nk    held   because …\n",
		15: "KEY  STATE\nk    held\n",
		3:  "KEY  STATE\nk    held\n", // too narrow for anything
	} {
		if got := printed(Page{width: width}, tab.print); got != want {
			t.Errorf("width %d: unexpected table %q", width, got)
		}
	}
}

func TestTableInColours(t *testing.T) {
	tab := &table{head: []string{"KEY", "STATE"}, colored: []int{1}}
	tab.row("k", "held")
	got := printed(Page{color: true}, tab.print)
	if want := "\x1b[1mKEY\x1b[0m  \x1b[1mSTATE\x1b[0m\nk    \x1b[32mheld\x1b[0m\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNewPageDetectsWidthAndColor(t *testing.T) {
	master, slave, err := pty.Open()
	if err == nil {
		err = pty.Setsize(master, &pty.Winsize{Rows: 24, Cols: 77})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer master.Close()
	defer slave.Close()
	for _, c := range []struct {
		env  []string
		want bool
	}{{nil, true}, {[]string{"NO_COLOR=1"}, false}, {[]string{"NO_COLOR="}, true}, {[]string{"TERM=dumb"}, false}, {[]string{"TERM=xterm"}, true}} {
		if got := NewPage(slave, c.env, false); got.color != c.want || got.width != 77 || !got.terminal {
			t.Errorf("environment %q: unexpected page %+v", c.env, got)
		}
	}
}
