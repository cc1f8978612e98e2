package zookeeper

import (
	"encoding/binary"
	"slices"
	"time"
)

// The few requests that we need. In ZooKeeper's protocol numbers are big-endian, and a text begins with its length.

const (
	opCreate   = 1
	opDelete   = 2
	opExists   = 3
	opGet      = 4
	opSet      = 5
	opChildren = 8
	opPing     = 11
	opMulti    = 14
	opLogin    = 100
	opClose    = -11
)

type request struct {
	op   int32
	body []byte
}

type answer struct {
	zxid int64 // the last transaction that the server knew
	code code
	body []byte
}

// code is why a request was refused.
type code int32

const (
	codeNotTried       code = -2 // since another request of the transaction was refused
	codeConnectionLoss code = -4
	codeTimeout        code = -7
	codeNoNode         code = -101
	codeNoAuth         code = -102
	codeBadVersion     code = -103
	codeNodeExists     code = -110
	codeNotEmpty       code = -111
	codeSessionExpired code = -112
	codeSessionMoved   code = -118
	codeReadOnly       code = -119 // a server that has lost the others
	codeNeedsSASL      code = -124
	codeOverQuota      code = -125
	codeThrottled      code = -127
)

// isConflict reports whether the nodes are not as the request expected.
func (c code) isConflict() bool {
	return c == codeNoNode || c == codeBadVersion || c == codeNodeExists || c == codeNotEmpty
}

// isTemporary reports whether the same request may work later, or in another session.
func (c code) isTemporary() bool {
	return slices.Contains([]code{codeConnectionLoss, codeTimeout, codeSessionExpired, codeSessionMoved, codeReadOnly, codeThrottled}, c)
}

func number(b []byte, n int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(n)) }
func text(b []byte, s string) []byte  { return append(number(b, int32(len(s))), s...) }

// packet is the request as it is sent. The answer will have the same number.
func (r request) packet(n int32) []byte {
	head := number(number(number(nil, int32(8+len(r.body))), n), r.op)
	return append(head, r.body...)
}

// about returns a read request. If watch is 1, the server reports the node's next change.
func about(op int32, path string, watch byte) request {
	return request{op, append(text(nil, path), watch)}
}

const anyVersion = -1

func remove(path string) request    { return removeAt(path, anyVersion) }
func set(path, data string) request { return setAt(path, data, anyVersion) }

// removeAt fails unless the node was written this many times.
func removeAt(path string, writes int32) request {
	return request{op: opDelete, body: number(text(nil, path), writes)}
}

// setAt fails unless the node was written this many times.
func setAt(path, data string, writes int32) request {
	return request{op: opSet, body: number(text(text(nil, path), data), writes)}
}

// create returns the request for an empty node. With a login only that user may use it, otherwise everybody.
func create(path string, login bool) request {
	scheme, id := "world", "anyone"
	if login {
		scheme, id = "auth", ""
	}
	const one, all, plain = 1, 31, 0
	b := number(number(text(text(nil, path), ""), one), all)
	return request{opCreate, number(text(text(b, scheme), id), plain)}
}

// multi is a transaction.
func multi(all ...request) request {
	var b []byte
	for _, r := range all {
		b = append(number(append(number(b, r.op), 0), -1), r.body...)
	}
	return request{opMulti, number(append(number(b, -1), 1), -1)}
}

// greeting asks for a session of half a minute, and logs in.
func greeting(user, password string) []byte {
	b := number(nil, 45)
	b = append(b, make([]byte, 4+8)...) // the protocol's version, and the last transaction seen: none, since the servers may have lost it
	b = number(b, 30_000)
	b = text(append(b, make([]byte, 8)...), string(make([]byte, 16))) // a new session
	b = append(b, 0)                                                  // no read-only session
	if user != "" {
		b = append(b, request{opLogin, text(text(number(nil, 0), "digest"), user+":"+password)}.packet(-4)...)
	}
	return b
}

// cutText returns the text at the beginning of an answer, and what follows.
func cutText(b []byte) (s, rest []byte) {
	if len(b) < 4 {
		return nil, nil
	}
	n := min(max(int(int32(binary.BigEndian.Uint32(b))), 0), len(b)-4)
	return b[4 : 4+n : 4+n], b[4+n:]
}

// children returns the names in the answer to opChildren.
func children(body []byte) (names []string) {
	for rest := body[min(4, len(body)):]; len(rest) > 0; {
		var name []byte
		name, rest = cutText(rest)
		names = append(names, string(name))
	}
	return names
}

// mtime is when a node was written, by the leader's clock. The answer ends with 68 bytes about the node.
func mtime(body []byte) time.Time {
	return time.UnixMilli(int64(binary.BigEndian.Uint64(body[len(body)-68+24:]))).UTC()
}

// writesOf is how often a node was written since it was created. ZooKeeper calls that its version.
func writesOf(body []byte) int32 { return int32(binary.BigEndian.Uint32(body[len(body)-68+32:])) }

// result parses the answer to a transaction. On success, the body is that of its last request.
func result(a answer) (code, []byte) {
	const head = 9 // before each request's answer, and at the end
	if a.code != 0 {
		return a.code, nil
	}
	for b := a.body; len(b) > head && int32(binary.BigEndian.Uint32(b)) == -1; b = b[head+4:] { // these are refusals
		if c := code(binary.BigEndian.Uint32(b[5:])); c != 0 && c != codeNotTried {
			return c, nil
		}
	}
	return 0, a.body[:len(a.body)-head]
}
