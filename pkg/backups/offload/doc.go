// Package offload decides which ledgers of a topic go to an object store, and when the bookies' copy goes. It does no I/O.
//
//	on the bookies ──threshold or request──▶ uploaded and verified ──▶ recorded in the list ──lag──▶ only in the store
//
// Rules come from Pulsar's policies or from Kafka's configs (rules.go). A Tracker applies them to a topic's list, and remembers
// how the last attempt went (tracker.go). Package serving does what it says.
package offload
