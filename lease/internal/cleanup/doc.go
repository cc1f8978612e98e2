// Package cleanup keeps the size of a store bounded.
//
// There is no daemon. After adding a record, a run occasionally compacts its key's document and
// cleans a limited number of the key's other documents (Cleaner.AfterRecord). Prune does the same
// for all keys without a limit. Forget and ForgetRun remove a key or run id at an operator's
// request.
//
// Cleanup runs concurrently with jobs and other cleaners, and can be interrupted at any point. Two
// rules make this safe:
//
//   - Data is archived before it is removed from the key's document, and readers read that document
//     before the archive. A reader may therefore find a completed run in both places, but never
//     misses it. See sweeper.compact and sweeper.fold.
//   - A document whose name can be reused is deleted only if it is unchanged since it was read. See
//     sweeper.remove.
package cleanup
