package guard

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// The gate must report the actual error, because lockrun prints it. The gate must then exit,
// because continuing to main would start a second lockrun.
func TestGateWithoutACommandReportsTheErrorAndExits(t *testing.T) {
	lockrun, theirs := connect(t)

	// Duplicate the descriptor for os.NewFile, because connect's cleanup closes the original.
	fd, err := syscall.Dup(int(theirs))
	if err != nil {
		t.Fatal(err)
	}
	stdin := os.NewFile(uintptr(fd), "socket")
	defer stdin.Close()

	if err := lockrun.Send(Scan, 0); err != nil { // a guard message, which is invalid for the gate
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
