package core

import "github.com/lockrun/lockrun/backends"

// Request is a backends.Request with what only lockrun's own code sets. A new field belongs here, because each field of
// backends.Request is promised for ever.
//
// The functions may be nil. They may be called many times and from any goroutine, promise no lease, and must not block.
type Request struct {
	backends.Request

	// ShowsPlace says that the caller shows backends.HeldError.Place. To find that out, the whole queue is listed.
	ShowsPlace bool

	// OnReserve allows a standby to wait in reserve, where it reads the key only now and then. The goroutine that waits calls
	// it before each time in which it does not watch the store.
	OnReserve func()

	// OnFront hears that a waiter is at the front of the queue, so that it can get ready for its start.
	OnFront func()

	// OnFree hears that the key was seen free, and that the write which takes it is next.
	OnFree func()

	// OnCrash hears of a run whose lease has ended without a release. The first request with this function that
	// finds the crash hears of it, whether it is granted or not.
	OnCrash func(backends.Record)
}

// Plain returns the request of a caller that needs none of these fields.
func Plain(r backends.Request) Request { return Request{Request: r} }
