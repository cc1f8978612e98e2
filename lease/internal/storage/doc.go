// Package storage is how the packages of lease reach a store. It knows the names of all documents (names.go), the store's
// optional abilities (abilities.go), and how long a request may take (timeouts.go).
//
// Client.Change is the one way to apply a rule to a key's document. Client.Read loads that document together with what
// was archived about a run id. For other documents there are Load, List, Create, Replace, Edit, Remove and DeleteAll.
//
// Whose deadline counts is the same throughout. Change, Read, Load, Write and List serve an operation on a lease, and use
// the caller's. Create, Replace, Edit, Remove, DeleteAll, Batches and Scan serve work of any length, and give each request
// a timeout. A Reader does the same for loading.
package storage
