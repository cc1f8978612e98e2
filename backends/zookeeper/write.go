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

// A write proves in one transaction that the document still has its version. ZooKeeper can only compare a node's count of
// writes, which restarts if the node is recreated, and goes back after a restore. So there are three proofs:
//
//   - The version ends with that count. It shows that the node was written, by whomever.
//   - An empty marker beside the node is named by the version: k/nightly.VERSION. Older releases rely on this alone.
//   - The node of a key has a marker as a child too: k/nightly/VERSION. That one cannot outlive the node. Other documents
//     have none, since older releases could not delete them then.
//
// The version in the node's first line is the truth. If a proof fails although that is unchanged, the write mends the markers.

// maxTries bounds the writes that fail although the document seems unchanged.
const maxTries = 8

// node is a document with its proofs.
type node struct {
	backends.Item
	writes  int32
	markers []string // their paths
}

// isVersion tells a version of any release from the first line of foreign data.
func isVersion(s string) bool {
	word, count, _ := strings.Cut(s, "-")

	return len(word) >= 26 && strings.Trim(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == "" &&
		strings.Trim(count, "0123456789") == ""
}

func isKey(name string) bool { return strings.HasPrefix(name, "k/") }

func (s *Store) sibling(name, version string) string { return s.path(name) + "." + version }

// expected returns the node as the write of this version left it. Versions of older releases have no count. They get 0,
// which no document has, so the transaction fails and the node is inspected.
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

// inspect reads a node after a transaction on this version has failed.
func (s *Store) inspect(ctx context.Context, name, version string) (node, time.Time, error) {
	at, sibling := s.path(name), s.sibling(name, version)
	answers, now, err := s.read(ctx, about(opGet, at, 0), about(opChildren, at, 0), about(opExists, sibling, 0))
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
	case hasSibling: // it has outlived its node
		_, err = s.ask(ctx, remove(sibling))
	}

	return n, now, err
}

func (n node) removeMarkers() (steps []request) {
	for _, marker := range n.markers {
		steps = append(steps, remove(marker))
	}

	return steps
}

// replacement is the transaction that puts next in the place of old.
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

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	word, old := rand.Text(), s.expected(name, version)

	var folders []request
	for range maxTries {
		next := backends.Item{Name: name, Version: fmt.Sprintf("%s-%d", word, uint32(old.writes+1)), Data: data}
		answers, err := s.ask(ctx, append(folders, s.replacement(old, next))...)
		if err != nil {
			return backends.Item{}, time.Time{}, err
		}

		no, body := result(answers[len(folders)])
		switch {
		case no == 0:
			return next, mtime(body), nil
		case no == codeNoNode && version == "" && folders == nil:
			folders = s.folders(name)
			continue
		case !no.isConflict():
			return backends.Item{}, time.Time{}, s.refused(no)
		}

		if err := s.firstRefusal(answers[:len(folders)]); err != nil {
			return backends.Item{}, time.Time{}, err
		}

		found, now, err := s.inspect(ctx, name, version)
		switch {
		case err != nil, strings.HasPrefix(found.Version, word): // the answer to an earlier try was lost
			return found.Item, now, err
		case found.Version != version, version != "" && !isVersion(version):
			return found.Item, now, backends.ErrConflict
		}

		old = found
	}

	return backends.Item{}, time.Time{}, s.stuck(name)
}

// folders returns the requests that create a document's parents, which may already exist.
func (s *Store) folders(name string) (all []request) {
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

// emptyFolders returns the requests that remove the folders which a deleted document may leave empty. A key's queue goes
// only with the key: an older release stops waiting if it vanishes at the wrong moment.
func (s *Store) emptyFolders(name string) (all []request) {
	kind, rest, _ := strings.Cut(name, "/")
	switch kind {
	case "k":
		return []request{remove(s.path("w/" + rest))}
	case "w":
		return nil
	}

	for folder := path.Dir(name); strings.Contains(folder, "/"); folder = path.Dir(folder) {
		all = append(all, removeAt(s.path(folder), 0)) // a folder is never written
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

		answers, err := s.ask(ctx, append([]request{s.removal(n)}, s.emptyFolders(name)...)...)
		if err != nil {
			return err
		}

		switch no, _ := result(answers[0]); {
		case no == 0:
			return nil
		case !no.isConflict():
			return s.refused(no)
		}
	}

	return s.stuck(name)
}

// Delete skips a document that is being written at the same moment.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	found, _, err := s.read(ctx, s.aboutEach(opGet, names)...)
	if err != nil {
		return err
	}

	var nodes []node
	var removals, folders []request
	for i, a := range found {
		n := s.expected(names[i], itemOf(names[i], a).Version)
		if !isVersion(n.Version) {
			continue
		}

		n.writes = writesOf(a.body)
		nodes = append(nodes, n)
		removals = append(removals, s.removal(n))
		folders = append(folders, s.emptyFolders(n.Name)...)
	}

	if nodes == nil {
		return nil
	}

	answers, err := s.ask(ctx, append(removals, folders...)...)
	if err != nil {
		return err
	}

	for i, n := range nodes {
		if no, _ := result(answers[i]); no == 0 {
			continue
		}

		err := s.Remove(ctx, n.Name, n.Version) // its markers may differ from the expected ones
		if err != nil && !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}

	return nil
}
