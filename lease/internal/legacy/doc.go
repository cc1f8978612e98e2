// Package legacy handles data written by older versions of lockrun. Other packages access it through a Gate.
//
// Version 0.1.0 uses a different storage layout, which package internal/layout0 reads. Locks in the two layouts do not
// exclude each other, so the Gate prevents runs from overlapping with 0.1.0 jobs (gate.go) and migrates the old data
// (migrate*.go).
//
// Version 0.2.0 uses the current layout, with two differences that marks.go handles. When it copies a success record
// from another store, it does not mark the run id as done. When it archives a tick, it stores only a hash of the tick's
// time. Version 0.2.0 also drops newer fields when it rewrites a document, which package state handles.
package legacy
