package zookeeper

import (
	"encoding/binary"
	"slices"
	"time"
)

// Opcodes of the requests that lockrun uses. In ZooKeeper's protocol, integers are big-endian and
// strings are length-prefixed.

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

const (
	statSize        = 68 // a node's metadata, with which some responses end
	multiHeaderSize = 9  // the header before each result of a transaction, and after the last
)

type request struct {
	op        int32
	body      []byte
	minAnswer int // the minimum size of the body of a successful response
}

// isTruncated reports whether a is a successful response to r that is too short to decode.
func (r request) isTruncated(a response) bool {
	status, body := a.code, a.body
	if r.op == opMulti {
		status, body = result(a)
	}
	return status == 0 && len(body) < r.minAnswer
}

type response struct {
	zxid int64 // ID of the last transaction that the server has seen
	code code
	body []byte
}

// code is a ZooKeeper error code, or 0 for success.
type code int32

const (
	codeNotTried       code = -2 // another request in the transaction failed
	codeConnectionLoss code = -4
	codeTimeout        code = -7
	codeNoNode         code = -101
	codeNoAuth         code = -102
	codeBadVersion     code = -103
	codeNodeExists     code = -110
	codeNotEmpty       code = -111
	codeSessionExpired code = -112
	codeSessionMoved   code = -118
	codeReadOnly       code = -119 // the server has lost contact with the quorum
	codeNeedsSASL      code = -124
	codeOverQuota      code = -125
	codeThrottled      code = -127
)

// isConflict reports whether the request failed because a node was not in the expected state.
func (c code) isConflict() bool {
	return c == codeNoNode || c == codeBadVersion || c == codeNodeExists || c == codeNotEmpty
}

// isTemporary reports whether the same request may work later, or in another session.
func (c code) isTemporary() bool {
	return slices.Contains([]code{codeConnectionLoss, codeTimeout, codeSessionExpired, codeSessionMoved, codeReadOnly, codeThrottled}, c)
}

func appendInt32(b []byte, n int32) []byte   { return binary.BigEndian.AppendUint32(b, uint32(n)) }
func appendString(b []byte, s string) []byte { return append(appendInt32(b, int32(len(s))), s...) }

// packet encodes the request with sequence number (xid) n, which the response repeats.
func (r request) packet(n int32) []byte {
	head := appendInt32(appendInt32(appendInt32(nil, int32(8+len(r.body))), n), r.op)
	return append(head, r.body...)
}

// readRequest returns a read request for path. If watch is 1, the server reports the node's next
// change.
func readRequest(op int32, path string, watch byte) request {
	r := request{op: op, body: append(appendString(nil, path), watch)}
	if op != opChildren {
		r.minAnswer = statSize
	}
	return r
}

const anyVersion = -1

func remove(path string) request    { return removeAt(path, anyVersion) }
func set(path, data string) request { return setAt(path, data, anyVersion) }

// removeAt returns a delete request that fails unless the node's write count equals writes.
func removeAt(path string, writes int32) request {
	return request{op: opDelete, body: appendInt32(appendString(nil, path), writes)}
}

// setAt returns a write request that fails unless the node's write count equals writes.
func setAt(path, data string, writes int32) request {
	return request{op: opSet, body: appendInt32(appendString(appendString(nil, path), data), writes), minAnswer: statSize}
}

// create returns a request that creates an empty node. If login is true, the node's ACL admits only
// the authenticated user, and otherwise anyone.
func create(path string, login bool) request {
	scheme, id := "world", "anyone"
	if login {
		scheme, id = "auth", ""
	}
	const one, all, plain = 1, 31, 0
	b := appendInt32(appendInt32(appendString(appendString(nil, path), ""), one), all)
	return request{op: opCreate, body: appendInt32(appendString(appendString(b, scheme), id), plain)}
}

// multi combines requests into a transaction.
func multi(all ...request) request {
	var b []byte
	var minAnswer int
	for _, r := range all {
		minAnswer += multiHeaderSize + r.minAnswer
		b = append(appendInt32(append(appendInt32(b, r.op), 0), -1), r.body...)
	}
	return request{op: opMulti, body: appendInt32(append(appendInt32(b, -1), 1), -1), minAnswer: minAnswer}
}

// greeting returns the handshake: a request for a session with a 30 s timeout, followed by an
// authentication request if user is set.
func greeting(user, password string) []byte {
	b := appendInt32(nil, 45)
	// Send zero as the protocol version, and as the last zxid seen, because the servers may have
	// lost that transaction.
	b = append(b, make([]byte, 4+8)...)
	b = appendInt32(b, 30_000)
	b = appendString(append(b, make([]byte, 8)...), string(make([]byte, 16))) // zero session ID and password: a new session
	b = append(b, 0)                                                          // do not accept a read-only session
	if user != "" {
		b = append(b, request{op: opLogin, body: appendString(appendString(appendInt32(nil, 0), "digest"), user+":"+password)}.packet(-4)...)
	}
	return b
}

// cutString splits b into its leading length-prefixed string and the rest.
func cutString(b []byte) (s, rest []byte) {
	if len(b) < 4 {
		return nil, nil
	}
	n := min(max(int(int32(binary.BigEndian.Uint32(b))), 0), len(b)-4)
	return b[4 : 4+n : 4+n], b[4+n:]
}

// children returns the names in a response to opChildren.
func children(body []byte) (names []string) {
	for rest := body[min(4, len(body)):]; len(rest) > 0; {
		var name []byte
		name, rest = cutString(rest)
		names = append(names, string(name))
	}
	return names
}

// mtime returns the node's modification time on the leader's clock. body must end with the node's
// 68-byte Stat structure.
func mtime(body []byte) time.Time {
	return time.UnixMilli(int64(binary.BigEndian.Uint64(body[len(body)-statSize+24:]))).UTC()
}

// writesOf returns the node's write count: the number of writes since its creation, which ZooKeeper
// calls the node's version.
func writesOf(body []byte) int32 { return int32(binary.BigEndian.Uint32(body[len(body)-statSize+32:])) }

// result parses the response to a transaction. On success, the returned body ends with the result
// of the last request.
func result(a response) (code, []byte) {
	const refusalSize = multiHeaderSize + 4
	if a.code != 0 {
		return a.code, nil
	}
	for b := a.body; len(b) >= refusalSize && int32(binary.BigEndian.Uint32(b)) == -1; b = b[refusalSize:] { // type -1 is an error result
		if c := code(binary.BigEndian.Uint32(b[5:])); c != 0 && c != codeNotTried {
			return c, nil
		}
	}
	return 0, a.body[:max(0, len(a.body)-multiHeaderSize)]
}
