package sockets

import "testing"

func TestMapsEveryUser(t *testing.T) {
	for uidMap, want := range map[string]bool{
		"         0          0 4294967295\n": true,
		"0 0 1\n1 1 4294967294\n":            true,
		"0 0 1\n65534 65534 1\n":             false, // PrivateUsers=yes and User=nobody
		"0 1000 1\n1 100000 65536\n":         false, // a rootless container
		"":                                   false,
	} {
		if got := mapsEveryUser(uidMap); got != want {
			t.Errorf("mapsEveryUser(%q) = %t", uidMap, got)
		}
	}
}
