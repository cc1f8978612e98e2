package sqldb

import (
	"net"
	"testing"
)

// TreatServersAsRemote makes Doctor treat loopback addresses as another host until the test ends.
func TreatServersAsRemote(t *testing.T) {
	original := onThisHost
	onThisHost = func(_, _ net.IP) bool { return false }
	t.Cleanup(func() { onThisHost = original })
}
