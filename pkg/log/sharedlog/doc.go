// Package sharedlog is the read side of a managed ledger, which its cursors, views and compactions share across executors.
//
// The topic's executor publishes an immutable View of the ledgers whenever the list changes. A reader takes a Snapshot of it,
// does its arithmetic of positions there, and gets entries from the cache or the bookies through the Log.
package sharedlog
