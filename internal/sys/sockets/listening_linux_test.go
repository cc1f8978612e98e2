package sockets

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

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
		if got := Listening(os.Getpid())[inode]; got != c.listens {
			t.Errorf("%s: listens = %t", name, got)
		}
	}
}
