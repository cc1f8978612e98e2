package bucket

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
	"github.com/lockrun/lockrun/internal/storekit/documents"
)

const (
	// proofMarker is the name of an object that records that the server passed prove.
	proofMarker     = "conditions"
	proofMarkerText = "The server refuses a write whose condition does not hold.\n"

	// trialPrefix is the name prefix of the temporary objects that are used to test conditions.
	trialPrefix = "trial-"

	// versionedStamp is prepended to an object's random line once prove has passed with versioning
	// enabled, so that later runs can skip that check. Ceph has been known to ignore conditions
	// only in versioned buckets.
	versionedStamp = "versioned-"

	needConditions = "use a server that supports If-Match and If-None-Match; on Ceph, use a bucket without versioning; " +
		"if jobs have used this bucket, follow " + manual.Replace
)

// proveOnce calls prove unless the server has already passed. It trusts proofMarker only on AWS,
// Google and Azure, because on other servers a bucket setting or an upgrade may have invalidated
// the result.
func (s *Store) proveOnce(ctx context.Context) error {
	if s.proven.Load() {
		return nil
	}
	if !s.vendor {
		return s.prove(ctx)
	}

	found, _, err := s.read(ctx, proofMarker)
	if err != nil {
		return err
	}
	if string(found.Data) == proofMarkerText {
		s.proven.Store(true)
		return nil
	}

	if err := s.prove(ctx); err != nil {
		return err
	}
	_, _ = s.write(ctx, proofMarker, found.Version, []byte(proofMarkerText), false) // on failure, the next run on a new key repeats the check

	return nil
}

// prove verifies that the server accepts writes whose condition is true and rejects the others. A
// server that ignored conditions would grant a lease to every client, and one that rejected all of
// them would never renew a lease.
func (s *Store) prove(ctx context.Context) error {
	name := trialPrefix + rand.Text()

	// No other client writes this object, so a conflict means that a successful request was
	// retried.
	first, err := s.write(ctx, name, "", nil, false)
	if first.refusal != nil {
		return first.refusal
	}
	if err != nil && !errors.Is(err, backends.ErrConflict) {
		return err
	}
	defer func() { _ = s.Delete(ctx, name) }() // a leftover object is harmless

	stale := first.found.Version
	second, err := s.write(ctx, name, stale, nil, false)
	bare := second.refusedTrueCondition // Ceph treats the quotes as part of the ETag
	if bare {
		_, err = s.write(ctx, name, stale, nil, true)
	}
	if err != nil && !errors.Is(err, backends.ErrConflict) {
		return err
	}

	for _, version := range []string{"", stale} {
		_, body := documents.Stamp(nil)
		a, err := s.upload(ctx, name, formatVersion(version, bare), body, 409, 412)
		if err != nil {
			return err
		}
		if a.Status < 300 {
			_ = s.Delete(ctx, proofMarker) // make other hosts repeat the check too
			return backends.Permanent("the server ignores write conditions, so it could grant the same lease to several hosts",
				needConditions)
		}
	}

	s.bareETags.Store(bare)
	s.provenVersioned.Store(first.versioned)
	s.proven.Store(true)

	return nil
}

// Doctor implements backends.Doctor. It always retests the server's conditional writes.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	err := s.prove(ctx)
	writes := diagnose.Checked(s, "conditional writes", "the server enforces write conditions", err)
	if err != nil {
		return []backends.Check{writes}
	}

	name := trialPrefix + rand.Text()
	lost := s.checkLostObject(ctx, name)

	err = s.Delete(ctx, name)
	if err == nil {
		_, err = s.listOne(ctx)
	}

	return []backends.Check{
		writes,
		lost,
		diagnose.Checked(s, "rights", "objects can be listed and deleted", err),
		diagnose.Checked(s, "bucket", "not checked: lifecycle rules, replication and quotas", nil),
	}
}

// checkLostObject checks that the server rejects a conditional update of a missing object, as when
// a deleted lease is renewed.
func (s *Store) checkLostObject(ctx context.Context, name string) backends.Check {
	const what = "lost data"

	_, err := s.write(ctx, name, s.never, nil, s.bareETags.Load())
	if errors.Is(err, backends.ErrConflict) {
		return diagnose.Checked(s, what, "the server correctly rejects the renewal of a deleted lease", nil)
	}

	check := diagnose.Checked(s, what, "the server ignores If-Match for a missing object, so a deleted lease can still be renewed", err)
	if check.OK {
		check.Remedy = "upgrade the server; otherwise a job keeps running after its lease is deleted"
	}

	return check
}
