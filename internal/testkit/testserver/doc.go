// Package testserver starts real servers for tests and benchmarks: every store, alone or as a
// cluster, and emulators of the cloud services.
//
//	r := testserver.StartRedis(t, testserver.RedisConfig{})
//	r.URL()                 // redis://127.0.0.1:17042
//	r.Freeze(); r.Thaw()    // accepts connections, but does not respond
//	r.Kill(); r.Restart()   // kill -9, then start at the same address
//
// [StartStore] starts a store by name with the default configuration, and returns the URL and
// environment that a client needs.
//
// A [Proxy] in front of a server drops, delays, resets or refuses traffic.
//
// Each server gets its own loopback port and directory, and is ready when its start function
// returns. It stops when the test ends or the test process dies. A failed test shows the end of
// each server's log.
//
// The start functions skip the test under -short, or if the program is missing; see [Need].
//
// To add a server, call prepare to reserve a port and a directory, set the command line, and call
// run. See firestore.go for an example.
package testserver
