package testscripts

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// terminal is one of the terminals of a document. Its shell lives on from block to block.
type terminal struct {
	*document
	keys   io.Writer
	screen string // a file with all that it has shown
	seen   int    // how many of those lines the document has been through
}

func (d *document) terminal(name string) *terminal {
	if t := d.terminals[name]; t != nil {
		return t
	}
	need(d.t, "script", "mkfifo")

	// The commands come through a pipe of their own, so that the terminal does not echo them. It is narrow, so that the
	// columns of a table do not depend on how long a job took.
	commands := filepath.Join(d.dir, "commands-"+name)
	check(d.t, exec.Command("mkfifo", commands).Run())
	keys, err := os.OpenFile(commands, os.O_RDWR, 0)
	check(d.t, err)

	screen, err := os.Create(filepath.Join(d.dir, "screen-"+name))
	check(d.t, err)
	defer screen.Close()

	cmd := exec.Command("script", "-qfc", "stty cols 66; bash "+commands, os.DevNull)
	cmd.Dir, cmd.Env, cmd.Stdout = filepath.Join(d.dir, "work"), append(d.env, "NO_COLOR=1"), screen
	p, err := startAdopted(cmd) // the tutorial kills a lockrun
	check(d.t, err)
	d.t.Cleanup(func() {
		keys.Close()
		p.kill()
	})

	if d.terminals == nil {
		d.terminals = map[string]*terminal{}
	}
	d.terminals[name] = &terminal{document: d, keys: keys, screen: screen.Name()}
	return d.terminals[name]
}

// follow types each command of a transcript, and waits for each other line. If the transcript ends with a command,
// or only has the rest of an earlier one's output, it waits for that command to succeed.
func (t *terminal) follow(transcript string) {
	typed := false
	for line := range strings.Lines(transcript) {
		var command string
		if command, typed = strings.CutPrefix(line, "$ "); typed {
			fmt.Fprint(t.keys, command)
		} else {
			t.await(line)
		}
	}

	if typed || !strings.Contains(transcript, "$ ") {
		fmt.Fprintln(t.keys, "echo exit code $?")
		t.await("exit code 0")
	}
}

// await skips lines until one is like this. Those before it are the shell's own, or of an earlier command.
func (t *terminal) await(want string) {
	plain := func(line string) string { return strings.Join(strings.Fields(varies.ReplaceAllString(line, " ")), " ") }

	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		text, err := os.ReadFile(t.screen)
		check(t.t, err)

		lines := strings.Split(string(text), "\n")
		for t.seen < len(lines)-1 {
			t.seen++
			if plain(lines[t.seen-1]) == plain(want) {
				return
			}
		}

		if time.Now().After(end) {
			t.t.Fatalf("%s: the terminal never shows %q:\n%s", t.name, want, text)
		}
	}
}
