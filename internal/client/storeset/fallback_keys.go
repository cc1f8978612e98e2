package storeset

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// Jobs with different main stores can share one fallback store, and do so by default. Two unrelated
// jobs might both use the key "backup", so this file gives their keys different names in the
// fallback.
//
// The first job to write the key claims the plain name "backup" for its main store, along with any
// data under that name. Data from earlier lockrun versions thus remains valid. The job also shares
// its lock with any job that uses "backup" directly in the fallback store, with -b.
//
// For every other main store, the key is stored under an alias of the form "backup~<hash>". Once an
// alias exists it stays in use, even if "backup" is later removed.

// keyMap maps the keys of one main store to their names in a fallback store.
type keyMap struct {
	store core.Backend
	main  string // identifies the main store by a hash, so that the fallback does not reveal its URL
}

func newKeyMap(store core.Backend, place string) keyMap {
	return keyMap{store: store, main: digest(place)}
}

func digest(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// stem truncates a key or prefix, so that it still fits in 255 bytes after keyMap.alias appends "~"
// and a hash.
func stem(key string) string {
	const room = 255 - len("~") - 16
	return strings.ToValidUTF8(key[:min(len(key), room)], "")
}

func (k keyMap) alias(key string) string { return stem(key) + "~" + digest(k.main+key) }

// find returns the name that each key has in the fallback store: either the key itself or its
// alias. claimed[i] is true if names[i] is already reserved for the main store k.main. find does
// not modify the store.
func (k keyMap) find(ctx context.Context, keys ...string) (names []string, claimed []bool, err error) {
	var both []string
	for _, key := range keys {
		both = append(both, key, k.alias(key))
	}

	claims, err := k.store.Claims(ctx, both...)
	if err != nil {
		return nil, nil, err
	}

	for i := 0; i < len(both); i += 2 {
		chosen := i
		plain, alias := claims[i], claims[i+1]
		takenByAnother := plain.Main != "" && plain.Main != k.main
		if alias.Main == k.main || takenByAnother {
			chosen++
		}
		names = append(names, both[chosen])
		claimed = append(claimed, claims[chosen].Main == k.main)
	}

	return names, claimed, nil
}

// name returns the name that key has in the fallback store: either the key itself or its alias. It
// writes nothing.
func (k keyMap) name(ctx context.Context, key string) (string, error) {
	names, _, err := k.find(ctx, key)
	if err != nil {
		return "", err
	}
	return names[0], nil
}

// claim returns the key's name in the fallback store, and reserves the name so that jobs with a
// different main store do not use it too. Call claim before writing to the key.
func (k keyMap) claim(ctx context.Context, key string) (string, error) {
	if err := backends.CheckKey(key); err != nil {
		return "", err
	}

	names, claimed, err := k.find(ctx, key)
	if err != nil {
		return "", err
	}
	if claimed[0] {
		return names[0], nil
	}

	if names[0] == key {
		ours := core.Claim{Main: k.main, Key: key}
		stands, err := k.store.Claim(ctx, key, ours)
		if err != nil || stands == ours {
			return key, err
		}
	}

	return k.claimAlias(ctx, key)
}

func (k keyMap) claimAlias(ctx context.Context, key string) (string, error) {
	_, err := k.store.Claim(ctx, k.alias(key), core.Claim{Main: k.main, Key: key})
	return k.alias(key), err
}

// list returns the keys in the fallback store that belong to the main store k.main and begin with
// sel.Prefix. A key may be stored under an alias, so the result maps each stored name to the
// original key.
//
// A key that does not belong to any main store yet is included only if adopt returns true for it.
func (k keyMap) list(ctx context.Context, sel core.Selection, adopt func(*core.Entry) bool) (map[string]string, error) {
	keys := map[string]string{}
	stored := core.Selection{Prefix: stem(sel.Prefix), Skipped: sel.Skipped, Polling: sel.Polling, Unresolved: sel.Unresolved}
	for e, err := range k.store.Survey(ctx, stored) {
		switch {
		case err != nil:
			return nil, err
		case e.Claim.Main == k.main:
			keys[e.Key] = e.Claim.Key
		case e.Claim.Main == "" && adopt(e):
			keys[e.Key] = e.Key
		}
	}

	for name, key := range keys {
		_, aliased := keys[k.alias(name)]
		if aliased || !strings.HasPrefix(key, sel.Prefix) {
			delete(keys, name)
		}
	}

	return keys, nil
}

func anyEntry(*core.Entry) bool { return true }

// A run that held a lease in the fallback store has one of these phrases in the Reason field of its
// record. BesideNote means that the run held the main store's lease as well. FellBackNote means
// that the run relied on the fallback during an outage.
const (
	BesideNote   = "beside the lease of "             // followed by the name of the main store, which was available
	FellBackNote = "under the lease of the fallback " // followed by the name of the fallback
)

// belongsTo reports whether a key found in this store belongs to a job that uses the stores in s.
// That is always true except in a fallback store, which unrelated jobs may share.
func (m *Member) belongsTo(s *Set, e *core.Entry) bool {
	return m.Roles != Fallback || usesFallback(e, s.Name())
}

// usesFallback reports whether e, a key in the fallback store, belongs to a job whose main store is
// `main`. The key could instead belong to a job that uses the fallback store directly, as its only
// store.
//
// A job that has a main store normally sets e.Claim. Earlier lockrun versions did not, so
// usesFallback also looks for the phrases that they wrote into the Reason field of their run
// records.
func usesFallback(e *core.Entry, main string) bool {
	noted := func(r backends.Record) bool {
		return strings.Contains(r.Reason, FellBackNote) || strings.Contains(r.Reason+";", BesideNote+main+";")
	}

	return e.Claim.Main != "" || slices.ContainsFunc(e.Recent, noted)
}
