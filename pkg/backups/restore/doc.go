// Package restore plans how a backup comes back: which keys are written to the metadata, under which conditions, and in which
// order. It is pure. No message is copied, since the restored lists of ledgers name the backup's objects.
//
//	Scope    what is restored, and under which name                      scope.go
//	Plan     tenants, namespaces, topics, and last the coordinators      plan.go, topics.go, schemas.go, gaps.go
//	records  what changes in policies on the way into another cluster    policies.go
//	rights   the grants that come back, and the denials that come first  grants.go, acls.go, regions.go
//
// A plan overwrites no topic, and is refused as a whole before anything is written. Each partition is created by one transaction.
// A plan that was cut short can be made again: it leaves what has come from the same backup already.
//
// A plan gives no role a permission that the backup lacks, or that the cluster is known to have revoked. What the backup or the
// cluster denies on a restored topic is denied under its new name too, from the first transaction on.
package restore
