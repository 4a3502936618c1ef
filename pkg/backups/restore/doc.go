// Package restore plans how a backup comes back: which keys are written to the metadata, under which conditions, and in which
// order. It is pure. No message is copied, since the restored lists of ledgers name the backup's objects.
//
//	scope.go             what is restored, and under which name
//	plan.go              the order of the steps
//	bykey.go             the kinds of keys that need no code of their own
//	topics.go, gaps.go   a topic with its partitions or segments, their logs and their cursors
//
// The package knows what a topic consists of, and nothing else. All other keys are restored as their features have declared in the
// table of package keyspace.
//
// A plan overwrites no topic, and is refused as a whole before anything is written. Each partition is created by one transaction.
// A plan that was interrupted can be made again: it leaves what has come from the same backup already.
package restore
