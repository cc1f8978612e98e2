// Package legacy handles data written by older versions of lockrun. Other packages access it
// through a Gate.
//
// Version 0.1.0 uses a different storage layout, which package internal/layout0 reads. Locks in the
// two layouts do not exclude each other, so the Gate prevents runs from overlapping with 0.1.0 jobs
// (gate.go) and migrates the old data (migrate*.go).
//
// Version 0.2.0 uses the current layout, but differs in three ways. It copies success records from
// other stores without marking their run ids as done, and it archives only a hash of each tick's
// time; marks.go handles both. It also drops newer fields when it rewrites a document, which
// package state handles.
package legacy
