package web

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os/user"
	"slices"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/sys/sockets"
)

// Viewers lists the IDs of the local users who may see stored output. If it is nil, everyone may.
type Viewers []string

// check returns an error, for display in place of the output, unless the user who sent r may see
// stored output.
func (v Viewers) check(r *http.Request) error {
	if v == nil {
		return nil
	}

	uid, found := senderOf(r)
	switch {
	case !found || sockets.IsAmbiguous(uid):
		return errors.New("stored output is hidden, because lockrun serve cannot identify the local user who opened this page; " +
			"read the output with lockrun logs")
	case slices.Contains(v, uid):
		return nil
	}

	name := uid
	if account, err := user.LookupId(uid); err == nil {
		name = account.Username
	}
	return fmt.Errorf("stored output is hidden from the local user %s; to allow it, start lockrun serve with --allow-user %[1]s", name)
}

// senderKey is the context key of a connection's *atomic.Pointer[string], which caches its sender.
type senderKey struct{}

// ConnContext is a value for [http.Server.ConnContext] that makes the handler identify the user of
// each connection only once, because the lookup scans the kernel's whole table of sockets.
func ConnContext(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, senderKey{}, new(atomic.Pointer[string]))
}

// senderOf returns the ID of the user who owns the client's end of r's connection.
func senderOf(r *http.Request) (uid string, found bool) {
	cached, canCache := r.Context().Value(senderKey{}).(*atomic.Pointer[string])
	if canCache && cached.Load() != nil {
		return *cached.Load(), true
	}

	server, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if !isTCP || err != nil {
		return "", false
	}

	uid, found = sockets.Owner(client, server.AddrPort())
	if found && canCache {
		cached.Store(new(uid))
	}
	return uid, found
}

// filter returns view as the sender of r may see it. If the result lacks the stored output, hidden
// gives the reason.
func (v Viewers) filter(r *http.Request, view *View) (_ *View, hidden error) {
	if hidden = v.check(r); hidden == nil {
		return view, nil
	}

	view = new(*view)
	view.Jobs = slices.Clone(view.Jobs)
	for i, j := range view.Jobs {
		j = new(*j)
		j.Output, j.Last, j.Duplicated = "", withoutOutput(j.Last), withoutOutput(j.Duplicated)
		j.Runs, j.Skips = withoutOutputs(j.Runs), withoutOutputs(j.Skips)
		view.Jobs[i] = j
	}

	return view, hidden
}

func withoutOutputs(records []*backends.Record) []*backends.Record {
	records = slices.Clone(records)
	for i, r := range records {
		records[i] = withoutOutput(r)
	}
	return records
}

func withoutOutput(r *backends.Record) *backends.Record {
	if r == nil || r.Output == "" {
		return r
	}

	r = new(*r) // other requests share the original
	r.Output = ""
	return r
}

// hideOutputs makes the page show why in place of each run's output.
func (p *Page) hideOutputs(why error) {
	for _, o := range p.outputs {
		o.Err = why
	}
}
