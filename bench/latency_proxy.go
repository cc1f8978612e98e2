package main

import (
	"bytes"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// latencyProxy is a TCP proxy that simulates network latency and counts traffic. Unlike
// testserver.Proxy, it also delays the TCP handshake, and delays a message only once even if the
// message arrives in several reads.
type latencyProxy struct {
	addr  string
	delay time.Duration // in each direction
	trips atomic.Int64  // round trips; consecutive writes by a client count once

	open                     atomic.Int64 // current number of connections
	clientBytes, serverBytes atomic.Int64 // total bytes sent by each side
}

func startLatencyProxy(t tb, server string, delay time.Duration) *latencyProxy {
	return startLatencyProxyOn(t, "127.0.0.1", server, delay)
}

func startLatencyProxyOn(t tb, ip, server string, delay time.Duration) *latencyProxy {
	l, err := net.Listen("tcp", ip+":0")
	must(t, err)
	t.Cleanup(func() { l.Close() })

	proxy := &latencyProxy{addr: l.Addr().String(), delay: delay}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go proxy.connect(client, server)
		}
	}()

	return proxy
}

// withLatency returns an address that reaches server with the given one-way delay. If delay is 0,
// it starts no proxy.
func withLatency(t tb, server string, delay time.Duration) string {
	if delay == 0 {
		return server
	}
	return startLatencyProxy(t, server, delay).addr
}

// storeWithLatency starts a store, and returns a URL that reaches it with the given one-way delay.
func storeWithLatency(t tb, name string, delay time.Duration) string {
	direct := storeURL(t, name)
	return strings.Replace(direct, hostOf(t, direct), withLatency(t, hostOf(t, direct), delay), 1)
}

func hostOf(t tb, store string) string {
	u, err := url.Parse(store)
	must(t, err)

	return u.Host
}

func (proxy *latencyProxy) connect(client net.Conn, addr string) {
	handshakeEnd := time.Now().Add(2 * proxy.delay)

	server, err := net.Dial("tcp", addr)
	if err != nil {
		client.Close()
		return
	}

	proxy.open.Add(1)
	defer proxy.open.Add(-1)

	var awaitingResponse atomic.Bool
	go proxy.forward(server, client, handshakeEnd, func(n int) {
		proxy.serverBytes.Add(int64(n))
		awaitingResponse.Store(false)
	})
	proxy.forward(client, server, handshakeEnd, func(n int) {
		proxy.clientBytes.Add(int64(n))
		if !awaitingResponse.Swap(true) {
			proxy.trips.Add(1)
		}
	})
}

func (proxy *latencyProxy) bytes() int64 { return proxy.clientBytes.Load() + proxy.serverBytes.Load() }

// awaitSilence waits until serverBytes exceeds before and has stopped growing, and returns its
// value.
func (proxy *latencyProxy) awaitSilence(before int64) int64 {
	last := before
	for began := time.Now(); time.Since(began) < commandTimeout; {
		time.Sleep(400 * time.Millisecond)

		now := proxy.serverBytes.Load()
		if now > before && now == last {
			break
		}
		last = now
	}
	return last
}

// forward copies data in one direction, with the proxy's delay. Data that arrives before
// handshakeEnd is treated as if it had been sent at that time.
func (proxy *latencyProxy) forward(from, to net.Conn, handshakeEnd time.Time, onRead func(bytes int)) {
	type piece struct {
		data []byte
		due  time.Time
	}
	underway := make(chan piece, 1024)
	defer close(underway)

	go func() {
		defer to.Close()
		for p := range underway {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.data) // the opposite direction detects a closed connection
		}
	}()

	for buffer := make([]byte, 32<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}

		onRead(n)
		underway <- piece{data: bytes.Clone(buffer[:n]), due: time.Now().Add(max(0, time.Until(handshakeEnd)) + proxy.delay)}
	}
}
