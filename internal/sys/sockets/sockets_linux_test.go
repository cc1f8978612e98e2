package sockets

import (
	"net"
	"os"
	"strconv"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestOwner(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "[::1]:0"} {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Skip(err)
		}
		defer l.Close()

		client, err := net.Dial("tcp", l.Addr().String())
		testutil.Check(t, err)
		local, remote := client.LocalAddr().(*net.TCPAddr).AddrPort(), client.RemoteAddr().(*net.TCPAddr).AddrPort()

		if uid, found := Owner(local, remote); !found || uid != strconv.Itoa(os.Geteuid()) {
			t.Errorf("%s: the owner is %q, %v", addr, uid, found)
		}

		testutil.Check(t, client.Close())
		if uid, found := Owner(local, remote); found {
			t.Errorf("%s: a closed socket belongs to %s", addr, uid)
		}
	}
}
