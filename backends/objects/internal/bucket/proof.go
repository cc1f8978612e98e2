package bucket

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/lockrun/lockrun/backends"
)

const (
	// mark is an object that says that somebody has proven the server's conditions. Older releases trust it anywhere.
	mark     = "conditions"
	markText = "The server refuses a write whose condition does not hold.\n"

	// trialPrefix begins the names of the objects on which conditions are tried out.
	trialPrefix = "trial-"

	// versionedStamp begins an object's random line once the conditions were proven with versioning turned on. Ceph has
	// ignored them in such buckets only. The stamp saves later runs the proof.
	versionedStamp = "versioned-"

	needConditions = "use a server that supports If-Match and If-None-Match; on Ceph, use a bucket without versioning"
)

// proveOnce trusts the mark only at a vendor. Elsewhere a setting of the bucket, or an upgrade, may have outdated it.
func (s *Store) proveOnce(ctx context.Context) error {
	if s.proven.Load() {
		return nil
	}
	if !s.vendor {
		return s.prove(ctx)
	}

	found, _, err := s.read(ctx, mark)
	if err != nil {
		return err
	}
	if string(found.Data) == markText {
		s.proven.Store(true)
		return nil
	}

	if err := s.prove(ctx); err != nil {
		return err
	}
	_, _ = s.write(ctx, mark, found.Version, []byte(markText), false) // without it, the next key repeats the proof

	return nil
}

// prove makes sure that true conditions pass and false ones do not. A server that ignores them would grant a lease to
// everybody, and one that refuses all would never renew it.
func (s *Store) prove(ctx context.Context) error {
	name := trialPrefix + rand.Text()

	// Nobody else writes this object, so a conflict means that a request was repeated after it had passed.
	first, err := s.write(ctx, name, "", nil, false)
	if first.refusal != nil {
		return first.refusal
	}
	if err != nil && !errors.Is(err, backends.ErrConflict) {
		return err
	}
	defer func() { _ = s.Delete(ctx, name) }() // nobody reads it if it stays

	stale := first.found.Version
	second, err := s.write(ctx, name, stale, nil, false)
	bare := second.refusedTrueCondition // Ceph compares the quotes too
	if bare {
		_, err = s.write(ctx, name, stale, nil, true)
	}
	if err != nil && !errors.Is(err, backends.ErrConflict) {
		return err
	}

	for _, version := range []string{"", stale} {
		_, body := backends.Stamp(nil)
		a, err := s.send(ctx, s.put(s, s.prefix+name, spell(version, bare), body), 409, 412)
		if err != nil {
			return err
		}
		if a.Status < 300 {
			_ = s.Delete(ctx, mark) // so that older releases look again too
			return backends.Permanent("the server ignores write conditions, so it could grant the same lease to several hosts",
				needConditions)
		}
	}

	s.bareETags.Store(bare)
	s.provenVersioned.Store(first.versioned)
	s.proven.Store(true)

	return nil
}

// Doctor implements backends.Doctor. It always repeats the proof.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	err := s.prove(ctx)
	writes := backends.Checked(s, "conditional writes", "the server enforces write conditions", err)
	if err != nil {
		return []backends.Check{writes}
	}

	name := trialPrefix + rand.Text()
	lost := s.checkLostObject(ctx, name)

	err = s.Delete(ctx, name)
	if err == nil {
		_, err = s.look(ctx)
	}

	return []backends.Check{
		writes,
		lost,
		backends.Checked(s, "rights", "objects can be listed and deleted", err),
		backends.Checked(s, "bucket", "not checked: lifecycle rules, replication and quotas", nil),
	}
}

// checkLostObject sends a heartbeat for an object that does not exist.
func (s *Store) checkLostObject(ctx context.Context, name string) backends.Check {
	const what = "lost data"

	_, err := s.write(ctx, name, s.never, nil, s.bareETags.Load())
	if errors.Is(err, backends.ErrConflict) {
		return backends.Checked(s, what, "the server correctly rejects the renewal of a deleted lease", nil)
	}

	check := backends.Checked(s, what, "the server ignores If-Match for a missing object, so a deleted lease can still be renewed", err)
	if check.OK {
		check.Remedy = "upgrade the server; otherwise a job keeps running after its lease is deleted"
	}

	return check
}
