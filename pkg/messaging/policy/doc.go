// Package policy is the model of what administrators set for namespaces and topics: the values in Pulsar's JSON, which of
// them are valid, and which one wins.
//
//	the topic's ──Over──▶ the namespace's ──Over──▶ the broker's settings
//
// The package is pure. pkg/broker stores, watches and enforces policies; each has a row in table.go, from which its REST routes,
// its command, its form in the console and its migration are made.
package policy
