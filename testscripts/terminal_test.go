package testscripts

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// terminal is a named terminal in a document. Its shell persists across code blocks.
type terminal struct {
	*document
	input  io.Writer
	screen string // path of the file that receives the terminal's output
	seen   int    // number of output lines consumed so far

	seenMessages int // likewise for lockrun's messages, which the job's output may overtake
}

func (d *document) terminal(name string) *terminal {
	if t := d.terminals[name]; t != nil {
		return t
	}
	need(d.t, "script", "mkfifo")

	// Send commands through a FIFO, so that the terminal does not echo them. The terminal is
	// narrow, so that a table's columns do not depend on how long a job took.
	commands := filepath.Join(d.dir, "commands-"+name)
	testutil.Check(d.t, exec.Command("mkfifo", commands).Run())
	input, err := os.OpenFile(commands, os.O_RDWR, 0)
	testutil.Check(d.t, err)

	screen, err := os.Create(filepath.Join(d.dir, "screen-"+name))
	testutil.Check(d.t, err)
	defer screen.Close()

	cmd := exec.Command("script", "-qfc", "stty cols 66; bash "+commands, os.DevNull)
	cmd.Dir, cmd.Env, cmd.Stdout = filepath.Join(d.dir, "work"), append(d.env, "NO_COLOR=1"), screen
	p, err := startAdopted(cmd) // the tutorial kills lockrun
	testutil.Check(d.t, err)
	d.t.Cleanup(func() {
		input.Close()
		p.kill()
	})

	if d.terminals == nil {
		d.terminals = map[string]*terminal{}
	}
	d.terminals[name] = &terminal{document: d, input: input, screen: screen.Name()}
	return d.terminals[name]
}

// follow sends each command of a transcript to the shell, and waits for each line of output. If the
// transcript ends with a command, or only continues an earlier command's output, follow also waits
// for that command to succeed.
func (t *terminal) follow(transcript string) {
	typed := false
	for line := range strings.Lines(transcript) {
		var command string
		if command, typed = strings.CutPrefix(line, "$ "); typed {
			fmt.Fprint(t.input, command)
		} else {
			t.await(line)
		}
	}

	if typed || !strings.Contains(transcript, "$ ") {
		fmt.Fprintln(t.input, "echo exit code $?")
		t.await("exit code 0")
	}
}

// await consumes output until a line matches want. The skipped lines come from the shell or from an
// earlier command.
func (t *terminal) await(want string) {
	plain := func(line string) string {
		return strings.Join(strings.Fields(variableText.ReplaceAllString(line, " ")), " ")
	}

	seen := &t.seen
	if isMessage(want) {
		t.seenMessages = max(t.seenMessages, t.seen)
		seen = &t.seenMessages
	}

	for end := time.Now().Add(waitLimit); ; time.Sleep(20 * time.Millisecond) {
		text, err := os.ReadFile(t.screen)
		testutil.Check(t.t, err)

		lines := strings.Split(string(text), "\n")
		for *seen < len(lines)-1 {
			*seen++
			if plain(lines[*seen-1]) == plain(want) {
				return
			}
		}

		if time.Now().After(end) {
			t.t.Fatalf("%s: timed out waiting for the terminal to show %q:\n%s", t.name, want, text)
		}
	}
}
