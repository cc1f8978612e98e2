package commands

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/ui"
)

// completeRow defines the hidden subcommand that the completion scripts call.
var completeRow = &config.Command{
	Name: "__complete", Args: "keys|stores|hosts PREFIX", MinArgs: 2, MaxArgs: 2, PlainArgs: true,
	Help: "print shell completion candidates, one per line",

	Access: config.Reads,
	Check:  (*config.Input).ResolveStoreNames,
}

// Completion is limited in time, because a user is waiting at the prompt, and in size, because
// nobody reads a longer list.
const (
	completionTimeout = 1500 * time.Millisecond
	maxCandidates     = 1000
)

// doComplete prints the candidates that it finds within completionTimeout. Store errors are
// ignored.
func doComplete(inv *invocation.Invocation) error {
	found := &candidates{prefix: inv.Cfg.Keys[1], names: map[string]bool{}}

	switch kind := inv.Cfg.Keys[0]; kind {
	case "stores":
		for _, name := range inv.Cfg.StoreNames {
			found.add(name)
		}
	case "keys":
		search(inv, found.addKeys)
	case "hosts":
		search(inv, found.addHosts)
	default:
		inv.UI.Err("unknown completion type %s; use keys, stores or hosts", ui.Quoted(kind))
		return invocation.ErrUsage
	}

	return inv.Print(found.lines())
}

// candidates collects the names that begin with prefix. It is safe for concurrent use.
type candidates struct {
	prefix string

	mu    sync.Mutex
	names map[string]bool
}

// add adds name if it matches the prefix, unless it looks like an option or is unsafe to print. It
// reports whether there is room for more.
func (c *candidates) add(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if strings.HasPrefix(name, c.prefix) && !strings.HasPrefix(name, "-") && ui.OneLine(name) == name {
		c.names[name] = true
	}
	return len(c.names) < maxCandidates
}

func (c *candidates) lines() (text string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, name := range slices.Sorted(maps.Keys(c.names)) {
		text += name + "\n"
	}
	return text
}

// search queries the main store. It returns after completionTimeout even if the client library
// ignores the deadline.
func search(inv *invocation.Invocation, in func(context.Context, storeset.Report)) {
	ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
	defer cancel()

	go func() {
		defer cancel()

		set := storeset.New(inv.Stores(inv.Cfg).Main())
		defer set.Close()

		in(ctx, storeset.Report{Set: set})
	}()
	<-ctx.Done()
}

func (c *candidates) addKeys(ctx context.Context, from storeset.Report) {
	for e, err := range from.Survey(ctx, core.Selection{Prefix: c.prefix}) {
		if err != nil || !c.add(e.Key) {
			return
		}
	}
}

func (c *candidates) addHosts(ctx context.Context, from storeset.Report) {
	for _, drain := range from.Drains(ctx) {
		holder, _ := drain.Scope.Host()
		c.add(holder)
	}

	for e, err := range from.Survey(ctx, core.Selection{Roster: roster.Always, History: roster.Unsummed}) {
		if err != nil {
			return
		}
		for _, h := range roster.Hosts(e) {
			c.add(h.Holder)
		}
	}
}
