// Package process re-executes the lockrun binary as a helper process, and monitors processes that
// are not lockrun's children.
package process

import (
	"cmp"
	"encoding/json"
	"io"
	"os"
	"os/exec"

	"github.com/lockrun/lockrun/internal/ui"
)

// Helper is a child process that runs the lockrun binary to perform one task. The helper reads JSON
// requests from stdin, which keeps passwords out of ps, and writes one JSON response to stdout. It
// reads EOF when the parent calls HangUp or dies.
type Helper struct {
	Answered chan struct{} // closed when the helper has responded, or has died without responding
	Exited   chan struct{}

	cmd   *exec.Cmd
	stdin io.WriteCloser
}

// Start runs the current binary with the arguments, environment, stderr and attributes of cmd, and
// sends request to it. The helper's reply is decoded into response, which the caller must not read
// until the Answered channel is closed. If the helper dies without replying, response is unchanged.
func Start(cmd *exec.Cmd, request, response any) (*Helper, error) {
	cmd.Path, cmd.Err = Executable()
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	cmd.Err = cmp.Or(cmd.Err, inErr, outErr) // cmd.Start returns cmd.Err and closes the pipes
	if err := cmd.Start(); err != nil {
		return nil, ui.Cause(err)
	}
	h := &Helper{Answered: make(chan struct{}), Exited: make(chan struct{}), cmd: cmd, stdin: stdin}
	go func() {
		if h.Send(request) == nil {
			_ = json.NewDecoder(stdout).Decode(response)
		}
		close(h.Answered)
		_ = cmd.Wait()
		close(h.Exited)
	}()
	return h, nil
}

// Send writes a request to the helper's stdin as JSON.
func (h *Helper) Send(request any) error { return json.NewEncoder(h.stdin).Encode(request) }

// HangUp closes the helper's stdin. It may be called more than once.
func (h *Helper) HangUp() { _ = h.stdin.Close() }

// Kill kills the helper, but not its children.
func (h *Helper) Kill() { _ = h.cmd.Process.Kill() }

// Orders sets the process name and returns a decoder for the parent's requests. A helper process
// calls it at startup.
func Orders() *json.Decoder {
	ShowName()
	return json.NewDecoder(os.Stdin)
}

// ShowName sets the process name to os.Args[0]. A process started through /proc/self/exe would
// otherwise appear as "exe" in top.
func ShowName() {
	_ = os.WriteFile("/proc/self/comm", []byte(os.Args[0]), 0) // prctl(2) would name only one thread
}

// Answer writes v to stdout as the helper's JSON response. If the parent has died, the response is
// discarded, and the helper is not killed by SIGPIPE.
func Answer(v any) {
	text, _ := json.Marshal(v)
	_ = ui.WriteRaw(1, string(text)+"\n")
}
