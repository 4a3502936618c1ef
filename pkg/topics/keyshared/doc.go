// Package keyshared has the tables of a Key_Shared subscription: the hash of a key, which consumer owns each hash, which one
// holds its unacknowledged entries, and which entries wait. It knows nothing of consumers but their addresses. One goroutine uses
// each table. The package also defines the ids of messages that are delivered apart from their batch (split.go).
package keyshared
