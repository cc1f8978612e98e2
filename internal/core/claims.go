package core

import (
	"context"
)

// Claimer lets a store be the fallback store of several main stores. It records which main store
// owns each key, but does not enforce ownership. A claim is lost when the key is forgotten.
type Claimer interface {
	// Claim sets the key's claim to c unless the key is already claimed, and returns the claim in
	// effect.
	Claim(ctx context.Context, key string, c Claim) (Claim, error)

	// Claims returns the claim of each key. It does not write to the store.
	Claims(ctx context.Context, keys ...string) ([]Claim, error)
}

// Claim identifies the main store that owns a key in a fallback store. The zero value means that
// the key is unclaimed.
type Claim struct {
	Main string // identifies the main store
	Key  string // the key's name in the main store
}
