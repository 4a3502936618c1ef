// Package logtest runs managed ledgers and their cursors in virtual time, on bookies in memory.
//
// A World is a cluster, and a Node a broker that has the topic. A Tripwire kills a node at a chosen request. At the end of a
// test, the world checks that nobody still holds a payload.
package logtest
