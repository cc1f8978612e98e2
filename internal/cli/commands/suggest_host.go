package commands

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/ui"
)

// warnUnknownHost warns that the drained host is unknown to the store. If a similar name exists,
// --wait fails, because a script would take exit code 0 as permission to reboot a host whose jobs
// are still running.
func warnUnknownHost(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	const mistyped = "%s has no recent run from the host %q; did you mean %q? The drain applies only to the host name that you typed. " +
		"To undo the drain: %s"

	host := inv.Cfg.Host
	undo := inv.CommandLine("resume", "--host", host)
	near, err := hostLike(ctx, set, host)

	switch {
	case err != nil && inv.Cfg.Wait > 0:
		return err
	case near == "":
		inv.UI.Warn("drained host %q %s, but %s has no recent run from a host of that name; %s lists the known names",
			host, pauseEnd(inv, undo), set.Name(), inv.CommandLine("hosts"))
	case inv.Cfg.Wait == 0:
		inv.UI.Warn(mistyped, set.Name(), host, near, undo)
	default:
		inv.UI.Err(mistyped, set.Name(), host, near, undo)
		return invocation.ErrFailed
	}
	return nil
}

// hostLike returns a known holder name that is similar to the unknown name, or "".
func hostLike(ctx context.Context, set *storeset.Set, name string) (string, error) {
	known := map[string]bool{}

	all := core.Selection{Roster: roster.Always, History: roster.Unsummed}
	for e, err := range (storeset.Report{Set: set}).Survey(ctx, all) {
		if err != nil {
			return "", err
		}

		for _, s := range e.Running() {
			known[s.Holder] = true
		}
		for _, r := range e.Recent {
			known[r.Holder] = true
		}
		for _, h := range roster.Hosts(e) {
			known[h.Holder] = true
		}
	}

	holders := slices.Sorted(maps.Keys(known))
	if i := slices.IndexFunc(holders, func(holder string) bool { return nearHosts(name, holder) }); i >= 0 {
		return holders[i], nil
	}
	return "", nil
}

// nearHosts reports whether two host names are similar. If their first labels differ, it compares
// only those, because a long domain would make all of its hosts look alike.
func nearHosts(a, b string) bool {
	if inDomain(a, b) || inDomain(b, a) {
		return true
	}

	labelOfA, _, _ := strings.Cut(a, ".")
	labelOfB, _, _ := strings.Cut(b, ".")
	if labelOfA != labelOfB {
		a, b = labelOfA, labelOfB
	}
	return ui.Nearest(a, []string{b}) != ""
}

// inDomain reports whether long is the host name short, optionally followed by a domain.
func inDomain(long, short string) bool {
	return strings.HasPrefix(strings.ToLower(long)+".", strings.ToLower(short)+".")
}
