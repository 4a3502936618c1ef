// Package restore plans how a backup comes back: which keys are written to the metadata, under which conditions, and in which
// order. It is pure. No message is copied, since the restored lists of ledgers name the backup's objects.
//
//	Scope    what is restored, and under which name                      scope.go
//	Plan     tenants, namespaces, topics, and last the coordinators      plan.go, topics.go, schemas.go
//	records  what changes in policies on the way into another cluster    policies.go
//
// A plan overwrites no topic, and is refused as a whole before anything is written. Each partition is created by one transaction.
// A plan that was cut short can be made again: it leaves what has come from the same backup already.
package restore
