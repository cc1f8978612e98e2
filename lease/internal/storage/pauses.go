package storage

import (
	"context"
	"errors"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// ChangePauseRules applies decide to the store-wide pause rules and writes the result, retrying on
// conflict.
func (c *Client) ChangePauseRules(ctx context.Context, decide func(*state.PauseRules, state.Moment) error) error {
	v, err := c.Load(ctx, PauseRulesName)
	if err != nil {
		return err
	}

	for {
		rules, err := state.DecodePauseRules(v.Items[0].Data)
		if err != nil {
			return err
		}

		if err := decide(&rules, c.Moment(v)); err == ErrUnchanged {
			return nil
		} else if err != nil {
			return err
		}

		v, err = c.Write(ctx, PauseRulesName, v.Items[0].Version, state.MarshalPreserving(&rules))
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

// LoadKeys loads the named key documents, followed by the store-wide pause rules.
func (r Reader) LoadKeys(ctx context.Context, names ...string) (View, state.PauseRules, error) {
	r.batch = min(r.batch+1, MaxLoad)

	v, err := r.Load(ctx, append(slices.Clip(names), PauseRulesName)...)
	if err != nil {
		return v, state.PauseRules{}, err
	}

	v.Items, v.Rules = v.Items[:len(names)], v.Items[len(names)]
	rules, err := state.DecodePauseRules(v.Rules.Data)
	return v, rules, err
}
