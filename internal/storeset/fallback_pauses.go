package storeset

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockrun/lockrun/backends"
)

func (f *fallback) Pause(ctx context.Context, key string, p backends.Pause) error {
	if p.Bulk {
		if err := f.spareLocalJob(ctx, key); err != nil {
			return err
		}
	}

	name, err := f.keys.claim(ctx, key)
	if err != nil {
		return err
	}
	return f.store.Pause(ctx, name, p)
}

// spareLocalJob keeps a pause of many keys from adopting a job that uses no other store, and only has the same key.
func (f *fallback) spareLocalJob(ctx context.Context, key string) error {
	for e, err := range f.store.Survey(ctx, backends.Selection{Keys: []string{key}}) {
		if err != nil {
			return err
		}
		if e.Known && !usesFallback(e, f.main.Name()) && !f.heldInMainToo(ctx, e) {
			_, err = f.keys.claimAlias(ctx, key)
			return err
		}
	}

	return nil
}

// heldInMainToo recognises the first run of an earlier release, which claims nothing and has left no record yet.
func (f *fallback) heldInMainToo(ctx context.Context, e *backends.Entry) bool {
	main, err := f.main.Open()
	if err != nil || len(e.Running()) == 0 {
		return false
	}

	states, _ := main.Status(ctx, e.Key) // without an answer, the job may be a local one
	return slices.ContainsFunc(states, func(s backends.State) bool {
		return slices.ContainsFunc(e.Running(), func(here backends.State) bool { return SameRun(s, here) })
	})
}

func (f *fallback) Resume(ctx context.Context, key string) error {
	return f.with(ctx, key, func(name string) error { return f.store.Resume(ctx, name) })
}

func (f *fallback) ResumeBulk(ctx context.Context, key string) error {
	return f.with(ctx, key, func(name string) error { return f.store.ResumeBulk(ctx, name) })
}

func (f *fallback) ResumeScope(ctx context.Context, key string, scope backends.PauseScope) error {
	return f.with(ctx, key, func(name string) error { return f.store.ResumeScope(ctx, name, scope) })
}

func (f *fallback) CopyPauseRules(ctx context.Context, key string) error {
	return f.with(ctx, key, func(name string) error { return f.store.CopyPauseRules(ctx, name) })
}

func (f *fallback) PauseRules(ctx context.Context) ([]backends.PauseRule, error) {
	return f.store.PauseRules(ctx)
}

// errSharedRules refuses to change a rule, which would count for all who use the fallback.
var errSharedRules = fmt.Errorf("a fallback pauses only single keys: %w", errors.ErrUnsupported)

func (f *fallback) SetPauseRule(context.Context, backends.PauseScope, backends.Pause) error {
	return errSharedRules
}

func (f *fallback) EndPauseRule(context.Context, backends.PauseScope) error { return errSharedRules }
