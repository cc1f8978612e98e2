// Package archive stores the run states that are moved out of a key's document, and looks up archived run records.
//
// A run state is archived either as a separate document or in a compact range of ticks. Every write merges with the
// existing data, so concurrent, delayed and repeated writes are safe. Only EraseRunState removes information.
//
// This package never modifies the key's document. Package cleanup selects what to move, and removes it only after it
// has been archived. Archived states are read by storage.Client.Read, because they must be read together with the key.
package archive
