// Package tiering has the object stores of a broker. Only its settings name them; policies and backups choose among them.
//
//	Stores      by name, with the Archive that reads from them    stores.go
//	watched     gives each request a deadline, and counts it       watched.go, metrics.go
//	Recognize   makes sure that a store is the one it was          identity.go
//	Upload      copies a ledger to a store                         upload.go
package tiering
