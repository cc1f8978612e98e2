package testserver

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// A server that rejects a client's certificate sends an alert and resets the connection, while the
// client's next request is on its way.
func TestProxyDeliversTheLastWordsOfAServer(t *testing.T) {
	listener := testutil.Must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	defer listener.Close()
	p := StartProxy(t, listener.Addr().String())
	isHeld, resume := p.HoldRequest("login")

	client := testutil.Must(net.Dial("tcp", p.Addr()))
	defer client.Close()
	server := testutil.Must(listener.AcceptTCP())
	testutil.Must(io.WriteString(client, "login"))
	testutil.Await(t, "the request", isHeld)

	p.Delay(100 * time.Millisecond)
	testutil.Must(io.WriteString(server, "alert"))
	testutil.Check(t, server.SetLinger(0))
	testutil.Check(t, server.Close())
	resume()

	if got, err := io.ReadAll(client); string(got) != "alert" {
		t.Errorf("the client has read %q (%v), want the alert", got, err)
	}
}
