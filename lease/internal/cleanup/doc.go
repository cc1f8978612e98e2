// Package cleanup keeps a store from growing.
//
// There is no daemon. A run that has added a record now and then compacts its key's document, and sweeps a bounded part of
// the key's folders (Cleaner.AfterRecord). Prune does the same for all keys and without bounds. Forget and ForgetRun
// remove what an operator names.
//
// All of it runs beside jobs and other cleaners, and may stop at any request. Two rules make that safe:
//
//   - What leaves the key's document is written to its new place first. Readers look at the key's document first. So a
//     done-mark is sometimes in both places, and never in neither. See sweeper.compact and sweeper.fold.
//   - A document whose name can be used again is removed only if it is still as it was read. See sweeper.remove.
package cleanup
