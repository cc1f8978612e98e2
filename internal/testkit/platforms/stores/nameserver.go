package main

import (
	"net"
	"net/netip"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// startNameServer serves the A records of testserver.HostName on UDP port 53 of ip. It calls drop
// for each query, and sends no response if drop returns true.
func startNameServer(t testserver.TB, ip netip.Addr, records func() []netip.Addr, drop func(dnsmessage.Type) bool) {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 53)))
	if err != nil {
		t.Fatalf("starting a name server: %v", err)
	}
	t.Cleanup(func() { conn.Close() })

	go func() {
		packet := make([]byte, 1500)
		for {
			n, client, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}

			var query dnsmessage.Message
			if query.Unpack(packet[:n]) != nil || len(query.Questions) != 1 || drop(query.Questions[0].Type) {
				continue
			}
			if response, err := respond(query, records()).Pack(); err == nil {
				_, _ = conn.WriteTo(response, client) // the client may have given up
			}
		}
	}()
}

func respond(query dnsmessage.Message, addresses []netip.Addr) *dnsmessage.Message {
	response := &dnsmessage.Message{
		Header:    dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true, RecursionAvailable: true},
		Questions: query.Questions,
	}

	switch question := query.Questions[0]; {
	case question.Name.String() != testserver.HostName+".":
		response.RCode = dnsmessage.RCodeNameError
	case question.Type == dnsmessage.TypeA:
		for _, address := range addresses {
			response.Answers = append(response.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET, TTL: 1},
				Body:   &dnsmessage.AResource{A: address.As4()},
			})
		}
	}

	return response
}
