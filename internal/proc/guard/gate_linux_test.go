package guard

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// lockrun prints the error, so it must be the true one. And a gate that went on to main would be a second lockrun.
func TestAGateWithoutACommandSaysWhyAndExits(t *testing.T) {
	lockrun, theirs := connect(t)

	// The file has a descriptor of its own, because connect closes the other.
	fd, err := syscall.Dup(int(theirs))
	if err != nil {
		t.Fatal(err)
	}
	stdin := os.NewFile(uintptr(fd), "socket")
	defer stdin.Close()

	if err := lockrun.Send(Scan, 0); err != nil { // which is for a guard
		t.Fatal(err)
	}

	gate := exec.Command("/proc/self/exe", "-test.run=^$")
	gate.Env, gate.Stdin = Environment(GateName), stdin
	if err := gate.Run(); gate.ProcessState.ExitCode() != 126 {
		t.Fatalf("the gate ends with %v, want exit code 126", err)
	}

	for _, want := range []struct {
		kind  Kind
		value int64
	}{{Ready, Version}, {Failed, int64(syscall.EPROTO)}} {
		if !lockrun.Readable(0) {
			t.Fatalf("the gate has not sent %v", want)
		}
		if kind, value, err := lockrun.Receive(); kind != want.kind || value != want.value {
			t.Errorf("the gate has sent %v, %v, %v; want %v", kind, value, err, want)
		}
	}
}
