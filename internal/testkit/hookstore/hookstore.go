// Package hookstore provides a store whose requests a test can count, delay, fail or replace.
package hookstore

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Op identifies the method that a request calls.
type Op string

// The methods that call [Store.Before].
const (
	Load     Op = "Load"
	Swap     Op = "Swap"
	List     Op = "List"
	Delete   Op = "Delete"
	ListFrom Op = "ListFrom"
	Remove   Op = "Remove"
)

// Request describes a call to a store.
type Request struct {
	Op    Op
	Names []string // the documents, or the prefix of a listing
	Data  []byte   // only for Swap
}

// Store wraps a store and hides its optional interfaces; [Store.WithOptional] exposes them. Every
// hook may be nil, and is called concurrently if the store is used concurrently.
type Store struct {
	backends.Store

	// Before is called at the start of each request. If it returns an error, the request fails
	// with that error and has no effect.
	Before func(ctx context.Context, r Request) error

	// Each of these hooks is called instead of the wrapped store's method.
	OnLoad     func(ctx context.Context, names ...string) ([]backends.Item, time.Time, error)
	OnSwap     func(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error)
	OnList     func(ctx context.Context, prefix string) ([]string, error)
	OnListFrom func(ctx context.Context, prefix, after string, limit int) ([]string, error) // needs WithOptional
	OnDelete   func(ctx context.Context, names ...string) error
	OnClose    func() error
}

func (s *Store) before(ctx context.Context, r Request) error {
	if s.Before == nil {
		return nil
	}
	return s.Before(ctx, r)
}

// Load implements [backends.Store].
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	if err := s.before(ctx, Request{Op: Load, Names: names}); err != nil {
		return nil, time.Time{}, err
	}
	if s.OnLoad != nil {
		return s.OnLoad(ctx, names...)
	}
	return s.Store.Load(ctx, names...)
}

// Swap implements [backends.Store].
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if err := s.before(ctx, Request{Op: Swap, Names: []string{name}, Data: data}); err != nil {
		return backends.Item{}, time.Time{}, err
	}
	if s.OnSwap != nil {
		return s.OnSwap(ctx, name, version, data)
	}
	return s.Store.Swap(ctx, name, version, data)
}

// List implements [backends.Store].
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	if err := s.before(ctx, Request{Op: List, Names: []string{prefix}}); err != nil {
		return nil, err
	}
	if s.OnList != nil {
		return s.OnList(ctx, prefix)
	}
	return s.Store.List(ctx, prefix)
}

// Delete implements [backends.Store].
func (s *Store) Delete(ctx context.Context, names ...string) error {
	if err := s.before(ctx, Request{Op: Delete, Names: names}); err != nil {
		return err
	}
	if s.OnDelete != nil {
		return s.OnDelete(ctx, names...)
	}
	return s.Store.Delete(ctx, names...)
}

// Close implements [backends.Store].
func (s *Store) Close() error {
	if s.OnClose != nil {
		return s.OnClose()
	}
	return s.Store.Close()
}

// WithOptional returns s with the optional interfaces of the in-memory store: [backends.Watcher],
// [backends.Pager] and [backends.Remover]. It panics if the wrapped store lacks one of them. Watch
// calls no hook.
func (s *Store) WithOptional() backends.Store {
	return &withOptional{Store: s, optional: s.Store.(optional)}
}

type optional interface {
	backends.Watcher
	backends.Pager
	backends.Remover
}

type withOptional struct {
	*Store
	optional
}

func (s *withOptional) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	if err := s.before(ctx, Request{Op: ListFrom, Names: []string{prefix}}); err != nil {
		return nil, err
	}
	if s.OnListFrom != nil {
		return s.OnListFrom(ctx, prefix, after, limit)
	}
	return s.optional.ListFrom(ctx, prefix, after, limit)
}

func (s *withOptional) Remove(ctx context.Context, name, version string) error {
	if err := s.before(ctx, Request{Op: Remove, Names: []string{name}}); err != nil {
		return err
	}
	return s.optional.Remove(ctx, name, version)
}
