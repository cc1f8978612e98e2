// Package legacy handles data written by older versions of lockrun. Other packages access it
// through a Gate.
//
// Version 0.1.0 uses a different storage layout, which package internal/layout0 reads. Locks in the
// two layouts do not exclude each other, so the Gate prevents runs from overlapping with 0.1.0 jobs
// (gate.go) and migrates the old data (migrate*.go).
//
// Data of version 0.2.0 has the current layout, but differs in two ways, which marks.go handles:
// success records that were copied from other stores have no done-mark, and the archive has only a
// hash of each tick's time.
package legacy
