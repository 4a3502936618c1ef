// Package runindex says where a ledger's entries lie in its group's log: a tail in memory over immutable, checksummed layers. A
// lookup reads at most one block of each layer. Layers do not record what was deleted or cut; the caller says where each ledger
// ends. Any goroutine may read a Layer; the owner of an Index locks it.
package runindex
