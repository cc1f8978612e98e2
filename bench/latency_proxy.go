package main

import (
	"bytes"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// wire is a proxy on loopback that stands for a network. Unlike testserver.Proxy it also delays the TCP handshake, and a
// message in several pieces is delayed only once.
type wire struct {
	addr  string
	delay time.Duration // each way
	trips atomic.Int64  // how often a client has begun to speak

	open            atomic.Int64 // connections
	asked, answered atomic.Int64 // bytes from the clients, and from the server
}

func startWire(t tb, server string, delay time.Duration) *wire {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })

	w := &wire{addr: l.Addr().String(), delay: delay}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go w.connect(client, server)
		}
	}()

	return w
}

// afar returns the address of a server behind a delay. Without a delay there is no proxy.
func afar(t tb, server string, delay time.Duration) string {
	if delay == 0 {
		return server
	}
	return startWire(t, server, delay).addr
}

// distantStore starts a store, and returns its URL behind a delay.
func distantStore(t tb, name string, delay time.Duration) string {
	direct := storeURL(t, name)
	return strings.Replace(direct, hostOf(t, direct), afar(t, hostOf(t, direct), delay), 1)
}

func hostOf(t tb, store string) string {
	u, err := url.Parse(store)
	must(t, err)

	return u.Host
}

func (w *wire) connect(client net.Conn, addr string) {
	shaken := time.Now().Add(2 * w.delay)

	server, err := net.Dial("tcp", addr)
	if err != nil {
		client.Close()
		return
	}

	w.open.Add(1)
	defer w.open.Add(-1)

	var asked atomic.Bool
	go w.carry(server, client, shaken, func(n int) {
		w.answered.Add(int64(n))
		asked.Store(false)
	})
	w.carry(client, server, shaken, func(n int) {
		w.asked.Add(int64(n))
		if !asked.Swap(true) {
			w.trips.Add(1)
		}
	})
}

func (w *wire) bytes() int64 { return w.asked.Load() + w.answered.Load() }

// awaitSilence returns how many bytes the server has sent, once those are more than before and have stopped growing.
func (w *wire) awaitSilence(before int64) int64 {
	last := before
	for began := time.Now(); time.Since(began) < patience; {
		time.Sleep(400 * time.Millisecond)

		now := w.answered.Load()
		if now > before && now == last {
			break
		}
		last = now
	}
	return last
}

// carry passes on what one side sends, but nothing that it could not have sent before the handshake.
func (w *wire) carry(from, to net.Conn, shaken time.Time, heard func(bytes int)) {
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
			_, _ = to.Write(p.data) // the other direction notices a hang-up
		}
	}()

	for buffer := make([]byte, 32<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}

		heard(n)
		underway <- piece{data: bytes.Clone(buffer[:n]), due: time.Now().Add(max(0, time.Until(shaken)) + w.delay)}
	}
}
