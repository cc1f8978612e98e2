// Package history implements the read-only queries for status, history and monitoring.
//
// A key's records are stored in three places: recent runs in the key's document, older runs in
// history pages, and refused runs in separate documents. A cursor iterates over one key's runs or
// refusals, newest first, loading documents on demand (cursor.go). Pages are in the order of
// writing, not of end times, so a horizon decides how far a cursor must read ahead (horizon.go).
//
// There are two kinds of query. A survey reports on one key at a time (survey.go), and a history
// query merges the records of all keys by time (merge.go). To limit memory use, both keep only a
// name and a position for keys that are not currently being read, and the merge a compressed
// backlog of their next records (backlog.go).
//
// Runs and cleanup can modify the store during a query. A record that is being moved between
// documents can be read twice, so cursors remove duplicates.
package history
