// Package history reads a store for status, history and monitoring. It changes no document itself.
//
// A key's records are in its document, in older pages, and in the documents of its refusals. A cursor leads back through
// the runs or the refusals of one key, and loads documents only as they are needed (cursor.go). A survey reports key by
// key (survey.go). A history merges the cursors of all keys by time (merge.go). Of all keys, both keep only names and
// bookmarks in memory.
//
// Runs and cleaners go on meanwhile. A record that is being moved may be read in both places, so cursors leave out what
// they have seen.
package history
