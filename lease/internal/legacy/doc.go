// Package legacy handles data written by older versions of lockrun. Other packages access it through a Gate.
//
// Version 0.1.0 uses a different storage layout, which package internal/layout0 reads. Locks in the two layouts do not
// exclude each other, so the Gate prevents runs from overlapping with 0.1.0 jobs (gate.go) and migrates the old data
// (migrate*.go).
//
// Version 0.2.0 uses the current layout, but copies success records without marking their run ids as done, and archives
// each tick under a hash. marks.go compensates for both. Package state handles the fields that 0.2.0 drops.
package legacy
