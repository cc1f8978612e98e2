package zookeeper

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A write must verify in one transaction that the document still has the expected version.
// ZooKeeper can compare only a node's write count, which restarts if the node is recreated and goes
// back after a restore. A write therefore checks three conditions:
//
//   - The node's write count equals the number at the end of the version. This detects a write by
//     any client.
//   - An empty sibling node, a marker, is named after the version: k/nightly.VERSION. It is part
//     of the stored format: the previous release checks it too.
//   - A key's node also has a marker as a child, which cannot outlive the node: k/nightly/VERSION.
//     Other documents have no child marker.
//
// The version in the node's first line is authoritative. If a condition fails although that version
// is unchanged, the write repairs the markers.

// maxTries limits the attempts of a write that keeps failing although the document appears
// unchanged.
const maxTries = 8

// node is a document with the write count and markers that a transaction checks.
type node struct {
	backends.Item
	writes  int32
	markers []string // paths of the marker nodes
}

// isVersion reports whether s is a version that some release of lockrun wrote, as opposed to the
// first line of another program's data.
func isVersion(s string) bool {
	word, count, _ := strings.Cut(s, "-")

	return len(word) >= 26 && strings.Trim(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == "" &&
		strings.Trim(count, "0123456789") == ""
}

func isKey(name string) bool { return strings.HasPrefix(name, "k/") }

func (s *Store) sibling(name, version string) string { return s.path(name) + "." + version }

// expected returns the state in which the write of version left the node. Versions from older
// releases lack a write count and get 0, which no document has, so the transaction fails and the
// caller inspects the node.
func (s *Store) expected(name, version string) node {
	n := node{Item: backends.Item{Name: name, Version: version}}
	if version == "" {
		return n
	}

	_, count, _ := strings.Cut(version, "-")
	writes, _ := strconv.ParseUint(count, 10, 32)
	n.writes = int32(writes)

	n.markers = []string{s.sibling(name, version)}
	if isKey(name) {
		n.markers = append(n.markers, s.path(name)+"/"+version)
	}

	return n
}

// inspect reads a node's actual write count and markers, for use when those derived from version
// may be wrong.
func (s *Store) inspect(ctx context.Context, name, version string) (node, time.Time, error) {
	at, sibling := s.path(name), s.sibling(name, version)
	answers, now, err := s.read(ctx, readRequest(opGet, at, 0), readRequest(opChildren, at, 0), readRequest(opExists, sibling, 0))
	if err != nil {
		return node{}, now, err
	}

	n := node{Item: itemOf(name, answers[0])}
	if n.Version != "" {
		n.writes = writesOf(answers[0].body)
	}

	for _, child := range children(answers[1].body) {
		if isVersion(child) {
			n.markers = append(n.markers, at+"/"+child)
		}
	}

	switch hasSibling := answers[2].code == 0; {
	case hasSibling && n.Version == version:
		n.markers = append(n.markers, sibling)
	case hasSibling: // a stale marker, left from an earlier version
		_, err = s.roundTrip(ctx, remove(sibling))
	}

	return n, now, err
}

func (n node) removeMarkers() (steps []request) {
	for _, marker := range n.markers {
		steps = append(steps, remove(marker))
	}

	return steps
}

// replacement returns the transaction that replaces old with next.
func (s *Store) replacement(old node, next backends.Item) request {
	at := s.path(next.Name)

	steps := old.removeMarkers()
	if old.Version == "" {
		steps = []request{create(at, s.login)}
	}

	for _, marker := range s.expected(next.Name, next.Version).markers {
		steps = append(steps, create(marker, s.login))
	}

	return multi(append(steps, setAt(at, next.Version+"\n"+string(next.Data), old.writes))...)
}

// Swap implements backends.Store.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	word, old := rand.Text(), s.expected(name, version)

	var dirs []request
	for range maxTries {
		next := backends.Item{Name: name, Version: fmt.Sprintf("%s-%d", word, uint32(old.writes+1)), Data: data}
		answers, err := s.roundTrip(ctx, append(dirs, s.replacement(old, next))...)
		if err != nil {
			return backends.Item{}, time.Time{}, err
		}

		errCode, body := result(answers[len(dirs)])
		switch {
		case errCode == 0:
			return next, mtime(body), nil
		case errCode == codeNoNode && version == "" && dirs == nil:
			dirs = s.createParents(name)
			continue
		case !errCode.isConflict():
			return backends.Item{}, time.Time{}, s.refused(errCode)
		}

		if err := s.firstRefusal(answers[:len(dirs)]); err != nil {
			return backends.Item{}, time.Time{}, err
		}

		found, now, err := s.inspect(ctx, name, version)
		switch {
		case err != nil, strings.HasPrefix(found.Version, word): // an earlier attempt succeeded, but its response was lost
			return found.Item, now, err
		case found.Version != version, version != "" && !isVersion(version):
			return found.Item, now, backends.ErrConflict
		}

		old = found
	}

	return backends.Item{}, time.Time{}, s.stuck(name)
}

// createParents returns the requests that create a document's parents, which may already exist.
func (s *Store) createParents(name string) (all []request) {
	for i, c := range name {
		if c == '/' {
			all = append(all, create(s.path(name[:i]), s.login))
		}
	}

	return all
}

func (s *Store) removal(n node) request {
	return multi(append(n.removeMarkers(), removeAt(s.path(n.Name), n.writes))...)
}

// removeEmptyParents returns the requests that remove the directory nodes that deleting name may leave
// empty. For a key, that is the empty queue node which early releases left in the store.
func (s *Store) removeEmptyParents(name string) (all []request) {
	if key, isKey := strings.CutPrefix(name, "k/"); isKey {
		return []request{remove(s.path("w/" + key))}
	}

	for dir := path.Dir(name); strings.Contains(dir, "/"); dir = path.Dir(dir) {
		all = append(all, removeAt(s.path(dir), 0)) // a directory's write count is always 0, unlike a document's
	}

	return all
}

// Remove implements backends.Remover.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	for range maxTries {
		n, _, err := s.inspect(ctx, name, version)
		switch {
		case err != nil, n.Version == "":
			return err
		case n.Version != version, !isVersion(version):
			return backends.ErrConflict
		}

		answers, err := s.roundTrip(ctx, append([]request{s.removal(n)}, s.removeEmptyParents(name)...)...)
		if err != nil {
			return err
		}

		switch errCode, _ := result(answers[0]); {
		case errCode == 0:
			return nil
		case !errCode.isConflict():
			return s.refused(errCode)
		}
	}

	return s.stuck(name)
}

// Delete implements backends.Store. It skips a document that is being written concurrently.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	found, _, err := s.read(ctx, s.readRequests(opGet, names)...)
	if err != nil {
		return err
	}

	var nodes []node
	var removals, dirs []request
	for i, a := range found {
		n := s.expected(names[i], itemOf(names[i], a).Version)
		if !isVersion(n.Version) {
			continue
		}

		n.writes = writesOf(a.body)
		nodes = append(nodes, n)
		removals = append(removals, s.removal(n))
		dirs = append(dirs, s.removeEmptyParents(n.Name)...)
	}

	if nodes == nil {
		return nil
	}

	answers, err := s.roundTrip(ctx, append(removals, dirs...)...)
	if err != nil {
		return err
	}

	for i, n := range nodes {
		if errCode, _ := result(answers[i]); errCode == 0 {
			continue
		}

		err := s.Remove(ctx, n.Name, n.Version) // the markers may differ from the expected ones
		if err != nil && !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}

	return nil
}
