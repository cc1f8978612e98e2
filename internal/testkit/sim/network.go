package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
)

// longestDelay is the maximum delay of a request or response. It exceeds the request timeout, so a
// write can take effect after its sender has given up.
const longestDelay = 8 * time.Second

var (
	errRefused = error(syscall.ECONNREFUSED)
	errReset   = errors.New("connection reset")
	errFull    = errors.New("the disk is full")
	errDead    = backends.Permanent("the process is dead", "")
)

// fate is what the network does to an exchange.
type fate string

const (
	delivered      fate = ""
	requestLost    fate = "the request is lost"
	requestFails   fate = "the request fails"
	requestIsLate  fate = "the request is late"
	responseLost   fate = "the answer is lost"
	responseFails  fate = "the answer fails"
	responseIsLate fate = "the answer is late"
)

var badFates = []fate{requestLost, requestFails, requestIsLate, requestIsLate, responseLost, responseFails, responseFails, responseIsLate}

// exchange is a request and its response.
type exchange[T any] struct {
	*connection
	ctx   context.Context
	what  string
	serve func(reply func(T, error))

	fate      fate
	nthMishap int // the index into process.mishaps, unless fate is delivered

	unwatch  func() bool
	finished bool
	done     chan struct{}
	value    T
	err      error
}

// call sends a request, and waits for the response or for ctx to end. serve runs when the request
// reaches the server.
func call[T any](ctx context.Context, c *connection, what string, serve func(reply func(T, error))) (T, error) {
	x := &exchange[T]{connection: c, ctx: ctx, what: what, serve: serve, done: make(chan struct{})}

	// A delayed report may send the same request twice at one instant. The label includes the
	// deadline, because requests with different deadlines are not interchangeable.
	deadline, _ := ctx.Deadline()
	c.p.post(c.server.name+" "+what+"\x00"+deadline.Format(time.RFC3339Nano)+fmt.Sprint(c.spare), x.send)

	<-x.done
	return x.value, x.err
}

func (x *exchange[T]) send() {
	p := x.p
	x.watchContext()

	switch {
	case p.dead:
		p.w.after(time.Millisecond, func() { x.fail(errDead) })
		return
	case x.ctx.Err() != nil:
		x.giveUp()
		return
	}

	x.checkSnapshots()
	x.fate = p.nextFate(x.server)
	p.w.log(p.name, "%s: %s", x.server.name, x.what)
	if x.fate != delivered {
		x.recordFault(string(x.fate))
		x.nthMishap = len(p.mishaps)
		p.mishaps = append(p.mishaps, span{now(), never})
	}
	if x.spare && x.writes() {
		p.w.reach("a release is repeated on a new connection")
	}
	if strings.HasSuffix(x.what, "(acquired by "+p.name+")") {
		p.sentAcquire, p.acquireTimes = true, append(p.acquireTimes, now())
	}

	switch x.fate {
	case requestLost:
		x.hang()
	case requestFails:
		x.travel(false, func() { x.fail(errReset) })
	default:
		x.travel(x.fate == requestIsLate, x.arrive)
	}

	p.sent()
}

// watchContext fails the exchange when the caller's context ends. Identical requests from two
// goroutines may share a context, and Go runs their callbacks in any order, so the label includes
// the order of sending.
func (x *exchange[T]) watchContext() {
	p := x.p
	p.calls++

	label := fmt.Sprint(x.server.name, " ", x.what, "\x00gives up ", p.calls)
	x.unwatch = context.AfterFunc(x.ctx, func() { p.post(label, x.giveUp) })
}

func (x *exchange[T]) recordFault(what string) {
	x.p.missed[x.server] = true
	x.p.recordFault("%s: %s", x.server.name, what)
}

func (x *exchange[T]) travel(late bool, arrive func()) {
	most := cmp.Or(x.server.Latency, time.Millisecond)
	if late {
		most = pick(x.p.random, 200*time.Millisecond, 2*time.Second, longestDelay)
	}

	x.p.w.after(x.p.far+between(x.p.random, most/8, most), arrive)
}

func (x *exchange[T]) arrive() {
	var none T

	outage, down := x.server.outage(x.writes())

	switch {
	case besteffort.Is(x.ctx) && len(x.account.rejections) > 0, !x.account.throttle.Allows(x.ctx):
		x.reply(none, errLogin)
	case !down:
		*x.account = account{}
		if x.finished {
			x.p.w.reach("a request arrives after its sender gave up")
		}
		x.serve(x.reply)
	case outage.Says != "":
		err := outage.Says.err(x.p.random)
		if err == errLogin {
			x.rejectPassword()
		}
		x.reply(none, err)
	case outage.Stalls:
		x.serve(x.awaitReplica)
	case outage.ReadOnly:
		x.reply(none, errFull)
	case outage.Silent:
		x.recordFault("it is silent")
		x.p.downAt = append(x.p.downAt, now())
		x.hang()
	default:
		x.reply(none, errRefused)
	}
}

// awaitReplica withholds the response to a write that has taken effect. A conflict wrote nothing,
// so it needs no replica.
func (x *exchange[T]) awaitReplica(value T, err error) {
	if err != nil {
		x.reply(value, err)
		return
	}

	x.recordFault("the write reaches no replica")
	x.p.downAt = append(x.p.downAt, now())
	x.hang()
}

func (x *exchange[T]) writes() bool {
	verb, _, _ := strings.Cut(x.what, " ")
	return slices.Contains([]string{"swap", "create", "delete", "remove"}, verb)
}

func (x *exchange[T]) reply(value T, err error) {
	if x.finished {
		return
	}

	switch {
	case slices.Contains(permanentErrors, err):
		x.recordFault(err.Error())
		x.p.recordPermanentError()
	case slices.Contains([]error{errRefused, errReset, errFull, errQuota}, err):
		x.recordFault(err.Error())
		x.p.downAt = append(x.p.downAt, now())
	}

	switch x.fate {
	case responseLost:
		x.hang()
	case responseFails:
		x.travel(false, func() { x.fail(errReset) })
	default:
		x.travel(x.fate == responseIsLate, func() { x.finish(value, err) })
	}
}

// hang leaves the caller without a response until TCP keep-alive detects the dead connection.
func (x *exchange[T]) hang() {
	x.p.w.after(150*time.Second, func() { x.fail(errReset) })
}

func (x *exchange[T]) giveUp() { x.fail(x.ctx.Err()) }

func (x *exchange[T]) fail(err error) {
	var none T
	x.finish(none, err)
}

// finish wakes the caller as soon as its process is not frozen.
func (x *exchange[T]) finish(value T, err error) {
	x.p.whenAwake(func() {
		if x.finished {
			return
		}

		if err == nil {
			x.p.responses++
		}
		if errors.Is(err, context.DeadlineExceeded) {
			x.p.timedOutAt = append(x.p.timedOutAt, now())
		}
		if x.fate != delivered {
			x.p.mishaps[x.nthMishap].to = now()
		}
		if x.writesSnapshot() {
			x.p.snapshots.inFlight = nil
		}

		x.unwatch()
		x.finished, x.value, x.err = true, value, err
		close(x.done)
	})
}
