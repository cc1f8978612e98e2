// Package archive writes the marks that leave a key's document, and finds the records that have left it.
//
// A mark goes into a document of its own, or into the ranges of ticks. Each write here merges with what is there, so hosts
// may archive the same marks at once, late or twice. Only EraseRunState takes anything back.
//
// Nothing here changes the key's document. Package cleanup decides what leaves it, and removes that only after this
// package has written it. storage.Client.Read reads the archived marks, since it has to do so together with the key.
package archive
