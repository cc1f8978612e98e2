// Package storage provides store access for the lease packages. It defines the document names
// (names.go), the optional store interfaces (abilities.go) and the request timeouts (timeouts.go).
//
// Use Client.Change to modify a key's document, and Client.Read to load it together with a run id's
// archived state. For other documents, use Load, List, Create, Replace, Edit, Remove and DeleteAll.
//
// Change, Read, Load, Write and List are for lease operations, and use the caller's deadline.
// Create, Replace, Edit, Remove, DeleteAll, Batches, Scan and Reader are for long-running work, and
// apply a timeout to each request.
package storage
