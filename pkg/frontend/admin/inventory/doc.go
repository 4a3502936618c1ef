// Package inventory knows all topics and subscriptions of the cluster with their figures, and says in words why a backlog waits.
//
//	each broker's open topics (census.go) ─┐
//	                                       ├─▶ Snapshot (inventory.go) ─▶ what one role sees, filtered and sorted (query.go)
//	the summaries of closed topics ────────┘
//
// It opens no topic and takes no bundle. A snapshot of the whole cluster is kept for a time that grows with its size, so
// that any number of pollers cost a broker only a small share of a core (cache.go). While there is no recent one, what goes
// by names alone is answered from an outline, which costs far less, and only the topics of one page are asked (outline.go).
package inventory
