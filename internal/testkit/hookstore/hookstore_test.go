package hookstore

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
)

func methods(t reflect.Type) (names []string) {
	for m := range t.Methods() {
		names = append(names, m.Name)
	}
	return names
}

// Package lease chooses its code paths by a store's optional interfaces, so a missing or additional
// method would silently change what other tests cover.
func TestOptionalInterfaces(t *testing.T) {
	s := &Store{Store: memory.New(nil)}

	got, want := methods(reflect.TypeOf(s)), append(methods(reflect.TypeFor[backends.Store]()), "WithOptional")
	if !slices.Equal(got, want) {
		t.Errorf("Store has the methods %v, want %v", got, want)
	}

	got, want = methods(reflect.TypeOf(s.WithOptional())), append(methods(reflect.TypeOf(s.Store)), "WithOptional")
	if !slices.Equal(got, want) {
		t.Errorf("the result of WithOptional has the methods %v, want %v", got, want)
	}
}

func TestBeforeFailsEveryRequest(t *testing.T) {
	errDown := errors.New("the store is down")
	var got []Op
	s := (&Store{Store: memory.New(nil), Before: func(_ context.Context, r Request) error {
		got = append(got, r.Op)
		return errDown
	}}).WithOptional()

	ctx := t.Context()
	_, _, load := s.Load(ctx, "k/a")
	_, _, swap := s.Swap(ctx, "k/a", "", []byte("text"))
	_, list := s.List(ctx, "k/")
	_, listFrom := s.(backends.Pager).ListFrom(ctx, "k/", "", 1)
	errs := []error{load, swap, list, listFrom, s.Delete(ctx, "k/a"), s.(backends.Remover).Remove(ctx, "k/a", "1")}

	want := []Op{Load, Swap, List, ListFrom, Delete, Remove}
	if !slices.Equal(got, want) {
		t.Errorf("Before received %v, want %v", got, want)
	}
	for i, err := range errs {
		if !errors.Is(err, errDown) {
			t.Errorf("%s returned %v, want %v", want[i], err, errDown)
		}
	}
}
