// Package history implements the read-only queries for status, history and monitoring.
//
// A key's records are spread over its document, older history pages and refusal documents. A cursor iterates backwards
// over one key's runs or refusals, loading documents on demand (cursor.go). A survey reports on one key at a time
// (survey.go), and a history query merges the cursors of all keys by time (merge.go). To limit memory use, both keep
// only a name and a position for keys that are not currently being read.
//
// Runs and cleanup continue concurrently. A record that is being moved can be read twice, so cursors remove duplicates.
package history
