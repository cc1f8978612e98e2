// Package archive stores old run states, which are moved out of a key's document to keep it small.
// A run state is the attempt count of a run id and whether it has succeeded. The package also looks
// up archived run records.
//
// A run state is archived either in a document of its own or, for a scheduled run, in a shared
// document that encodes many ticks compactly as ranges. Every write merges with the existing data,
// so concurrent, delayed and repeated writes are safe. Only EraseRunState removes information.
//
// This package never modifies the key's document. Package cleanup selects what to move, and removes
// it only after it has been archived. Archived states are read by storage.Client.Read, because they
// must be read together with the key.
package archive
