// Package testserver starts real servers for tests and measurements: Redis alone, under sentinels, as a cluster and for a
// quorum, MariaDB alone and as a Galera cluster, MySQL, PostgreSQL, Kafka, ZooKeeper, etcd, and what stands in for clouds.
//
//	r := testserver.StartRedis(t, testserver.RedisConfig{})
//	r.URL()                 // redis://127.0.0.1:17042
//	r.Freeze(); r.Thaw()    // connects, but nothing answers
//	r.Kill(); r.Restart()   // kill -9, and again at the same address
//
// A [Proxy] in front of a server loses replies, swallows requests, resets, delays and refuses.
//
// Every server has a loopback port and a folder of its own, answers before its start function returns, and ends with the
// test, or with the test process, however that ends. When a test fails, the end of each server's log is shown.
//
// The start functions skip a test under -short, and where the program is missing; see [Need].
//
// A new kind of server is an own type around [Process]: prepare gives it its port and folder, program says how to start it,
// and run starts it. See prometheus.go.
package testserver
