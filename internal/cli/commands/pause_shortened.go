package commands

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
)

// A pause replaces any earlier pause of the same key, prefix or host. A script's ten-minute pause
// can therefore end an operator's indefinite pause, which must not happen silently.

// watchPause reads the pause that is about to be replaced. Call the returned function after setting
// the new pause, to warn if the new pause ends sooner.
func watchPause(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) (warnIfShortened func()) {
	if inv.Cfg.For == 0 {
		return func() {}
	}

	before := currentPause(ctx, inv, set)
	return func() {
		if before == nil {
			return
		}

		after := currentPause(ctx, inv, set) // nil if the new pause has already expired
		if after == nil || outlasts(before, after) {
			inv.UI.Alarm("this pause replaces a longer one set by %s, which would have lasted %s; run lockrun pause again if the longer pause is still needed",
				before.By, describeEnd(before))
		}
	}
}

// currentPause returns the main store's pause of the selected key, prefix or host. It returns nil
// if there is none, or if the store fails, in which case setting the new pause fails too.
func currentPause(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) *core.PauseRule {
	store, err := set.Main().Open()
	if err != nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, set.Timeout)
	defer cancel()

	if len(inv.Cfg.Keys) > 0 {
		entries, err := survey.Collect(store.Survey(ctx, core.Selection{Keys: inv.Cfg.Keys}))
		if err != nil {
			return nil
		}
		return asRule(health.PauseOf(entries[0]))
	}

	scope := backends.PrefixScope(inv.Cfg.Prefix)
	if inv.Cfg.Host != "" {
		scope = backends.HostScope(inv.Cfg.Host)
	}

	rules, _ := store.PauseRules(ctx)
	for _, rule := range rules {
		if rule.Scope == scope {
			return &rule
		}
	}
	return nil
}

func asRule(pause *backends.State) *core.PauseRule {
	if pause == nil {
		return nil
	}

	rule := &core.PauseRule{By: pause.Holder, Reason: pause.Reason}
	if pause.ExpiresAt != nil {
		rule.Until = *pause.ExpiresAt
	}
	return rule
}

func outlasts(p, other *core.PauseRule) bool {
	return !other.Until.IsZero() && (p.Until.IsZero() || p.Until.After(other.Until))
}

func describeEnd(p *core.PauseRule) string {
	text := "until resumed"
	if !p.Until.IsZero() {
		text = "until " + p.Until.UTC().Format(time.RFC3339)
	}

	if p.Reason != "" {
		text += " (" + p.Reason + ")"
	}
	return text
}
