package verbs

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/health"
)

// checkNewKeys refuses a crontab with a new key that the store knows as another job's. Once that was installed, its remedy
// would be a change of key.
func checkNewKeys(c *Call, changes []crontab.Change) error {
	clashes := takenKeys(c, changes)

	for _, clash := range clashes {
		if c.Cfg.Force {
			c.UI.Warn("%s", clash)
		} else {
			c.UI.Err("%s", clash)
		}
		c.UI.Flush()
	}

	if len(clashes) > 0 && !c.Cfg.Force {
		c.UI.Err("nothing was changed; if that is the same job, add --force")
		return No
	}
	return nil
}

// takenKeys describes each new key that the store knows with another description. A store that does not answer stops
// nothing, since a host has to get its crontab in an outage too.
func takenKeys(c *Call, changes []crontab.Change) (clashes []string) {
	abouts := map[config.Store]map[string]string{} // by store and key
	for _, change := range changes {
		if !change.NewKey || change.About == "" || change.Store == nil || change.Store.IsUndefined() {
			continue
		}
		if abouts[*change.Store] == nil {
			abouts[*change.Store] = map[string]string{}
		}
		abouts[*change.Store][change.Key] = change.About
	}

	for st, wanted := range abouts {
		keys := slices.Sorted(maps.Keys(wanted))

		known := within(c.Cfg.BackendTimeout, func(ctx context.Context) map[string]string { return descriptionsIn(ctx, c, st, keys) })
		if known == nil {
			c.UI.Announce("cannot ask %s whether other jobs have the new keys; see lockrun doctor", st.Shown())
		}

		for _, key := range keys {
			if other := known[key]; other != "" && other != wanted[key] {
				clashes = append(clashes, fmt.Sprintf("the store already knows the key %q as %q; if that is another job, "+
					"only one of the two would run, so give this crontab its own --prefix NAME/", key, other))
			}
		}
	}
	return clashes
}

// descriptionsIn returns those that a store has for some keys, or nil if it does not answer.
func descriptionsIn(ctx context.Context, c *Call, st config.Store, keys []string) map[string]string {
	store, err := c.Open(st.WithPassword())
	if err != nil {
		return nil
	}

	set := storeset.New(storeset.Opened(storeset.Backend, store))
	defer set.Close()

	abouts := map[string]string{}
	for e, err := range (storeset.Report{Set: set}).Survey(ctx, backends.Selection{Keys: keys}) {
		if err != nil {
			return nil
		}
		abouts[e.Key] = health.Judge(e).About
	}
	return abouts
}
