// Package state defines the document stored for each key, and the rules that modify it.
//
// A rule is a function of a Document and a Moment that either modifies the document or returns a
// refusal. Rules are deterministic: they perform no I/O, read no clock, use no randomness and start
// no goroutines. A caller whose compare-and-swap fails can therefore apply the rule again to the
// newer document. A rule that refuses may already have modified the document, so the caller must
// discard that copy.
//
// Provided that every write is conditional on the version that was read, the rules guarantee the
// following:
//
//   - The number of live leases never exceeds any holder's limit, and no two live leases have the
//     same run id (rules.go).
//   - Fencing tokens always increase, even if the key is removed and created again (rules.go,
//     forget.go).
//   - A run id that has succeeded is refused for as long as its RunState is retained (run_state.go,
//     ticks.go, retention.go).
//   - A tick is refused while its twin runs or once that has succeeded, and twins share their
//     attempts, for as long as the twin's RunState is in the document (twin.go).
//   - A paused key grants no new lease, unless the request comes from within a job that is still
//     running and is covered by the same pause (pause.go).
//   - The write that reaches the limit of consecutive failures also pauses the key (streak.go).
//   - Waiters are served in ticket order (queue.go).
//   - Each incomplete tick has exactly one status, and no tick is wrongly reported as missed
//     (ledger.go).
//
// Hosts on this release and the previous one share the document, so unknown fields are preserved
// (unknown.go). A document that an earlier release stored may lack any field that was added later.
package state
