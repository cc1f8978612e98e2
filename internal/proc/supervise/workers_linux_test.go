package supervise

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// leavesWorker is a shell snippet that leaves a worker behind. Like every background process of a script,
// the worker ignores SIGINT.
const leavesWorker = `sh -c 'echo $$ >worker; while :; do read line <fifo; done' &`

func withWorker() plan { return plan{Script: "mkfifo fifo; " + leavesWorker, Descendants: Auto} }

func TestCtrlCEndsTheWaitForWorkers(t *testing.T) {
	t.Parallel()
	needsLinux(t)

	s := typed(t, lockrun, withWorker())
	s.awaitFile("progress", "waiting for")
	s.send(ctrlC)

	if rep := s.report(); !rep.Unfinished || rep.Signal != syscall.SIGINT || rep.Left != 0 {
		t.Errorf("%+v, want the worker to be ended by SIGINT", rep)
	}
	s.awaitShell()
}

func TestCtrlZSuspendsTheWaitForWorkers(t *testing.T) {
	t.Parallel()
	needsLinux(t)

	s := typed(t, lockrun, withWorker())
	s.awaitFile("progress", "waiting for")
	s.send(ctrlZ)
	s.await("Stopped")
	s.awaitState("worker", "T")

	s.send("fg\n")
	s.awaitState("worker", "S")
}

func TestTheWaitForWorkersIsLimited(t *testing.T) {
	t.Parallel()
	needsLinux(t)

	p := withWorker()
	p.WorkerWait = workerNoticeDelay / 10
	s := begin(t, p)

	rep := s.report()
	if rep.Code != 0 || rep.Cause != CauseNone || !rep.Gone || !strings.HasPrefix(strings.Join(rep.Warnings, ""), "an hour has passed") {
		t.Errorf("%+v, want a success and a warning", rep)
	}
	testutil.Check(t, s.Wait())
	s.awaitState("worker", "S")
}

func TestWorkersThatCannotBeInspectedAreNotAwaited(t *testing.T) {
	t.Parallel()

	p, via := withWorker(), "exec"
	if !portable { // without this capability, root may not list another user's descriptors
		needsRoot(t)
		needs(t, "setpriv")
		p.Script, via = `setpriv --reuid 65534 sh -c 'while :; do sleep 1; done' &`, "exec setpriv --bounding-set -sys_ptrace"
	}

	s := beginVia(t, via, p)
	if rep := s.report(); !rep.Gone || rep.Left == 0 || len(rep.Warnings) > 0 {
		t.Errorf("%+v, want the worker to be left running", rep)
	}
}

func TestOnlyServersCountAsListening(t *testing.T) {
	tcp := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))
	defer tcp.Close()
	local := testutil.Must(net.Listen("unix", filepath.Join(t.TempDir(), "s")))
	defer local.Close()

	var udp net.PacketConn
	for port := 20000; udp == nil; port++ { // below the kernel's range for clients
		if c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}); err == nil {
			udp = c
		}
	}

	for name, c := range map[string]struct {
		socket  any
		listens bool
	}{
		"TCP server":             {tcp, true},
		"Unix server":            {local, true},
		"UDP server":             {udp, true},
		"TCP client":             {testutil.Must(net.Dial("tcp", tcp.Addr().String())), false},
		"Unix client":            {testutil.Must(net.Dial("unix", local.Addr().String())), false},
		"unconnected UDP client": {testutil.Must(net.ListenPacket("udp", "127.0.0.1:0")), false},
	} {
		f := testutil.Must(c.socket.(interface{ File() (*os.File, error) }).File())
		defer f.Close()

		inode := int(testutil.Must(f.Stat()).Sys().(*syscall.Stat_t).Ino)
		if got := listeningSockets(os.Getpid())[inode]; got != c.listens {
			t.Errorf("%s: listens = %t", name, got)
		}
	}
}
