// Package process starts this program again as a helper process, and watches processes that are not our children.
package process

import (
	"cmp"
	"encoding/json"
	"io"
	"os"
	"os/exec"

	"github.com/lockrun/lockrun/internal/ui"
)

// Helper is this program, started again for one task. It reads its orders from stdin, so ps shows no password, and writes one
// answer to stdout. It sees the end of stdin when its parent hangs up or dies.
type Helper struct {
	Answered chan struct{} // closed when it has answered, or died without an answer
	Exited   chan struct{}

	cmd   *exec.Cmd
	stdin io.WriteCloser
}

// Start runs this program with the arguments, environment, stderr and attributes of cmd, and sends it the orders. Do not read
// answer until Answered is closed. If the helper dies, answer keeps its value.
func Start(cmd *exec.Cmd, orders, answer any) (*Helper, error) {
	cmd.Path, cmd.Err = Executable()
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	cmd.Err = cmp.Or(cmd.Err, inErr, outErr) // Start returns it, and closes the pipes
	if err := cmd.Start(); err != nil {
		return nil, ui.Cause(err)
	}
	h := &Helper{Answered: make(chan struct{}), Exited: make(chan struct{}), cmd: cmd, stdin: stdin}
	go func() {
		if h.Send(orders) == nil {
			_ = json.NewDecoder(stdout).Decode(answer)
		}
		close(h.Answered)
		_ = cmd.Wait()
		close(h.Exited)
	}()
	return h, nil
}

// Send writes one more order.
func (h *Helper) Send(order any) error { return json.NewEncoder(h.stdin).Encode(order) }

// HangUp closes the helper's stdin. It may be called more than once.
func (h *Helper) HangUp() { _ = h.stdin.Close() }

// Kill kills the helper, but not its children.
func (h *Helper) Kill() { _ = h.cmd.Process.Kill() }

// Orders is what a helper calls first.
func Orders() *json.Decoder {
	ShowName()
	return json.NewDecoder(os.Stdin)
}

// ShowName names this process after its first argument, because top would show "exe".
func ShowName() {
	_ = os.WriteFile("/proc/self/comm", []byte(os.Args[0]), 0) // prctl(2) would name only one thread
}

// Answer sends a helper's answer. The helper survives it if the parent is dead.
func Answer(v any) {
	text, _ := json.Marshal(v)
	_ = ui.WriteRaw(1, string(text)+"\n")
}
