// Package entrycache keeps recent entries of all of a broker's ledgers in memory, within one budget of bytes.
//
// An entry stays until the readers that are expected have had it, its time is over, or the budget needs its room. Any goroutine
// may use the cache, whose shards have locks. A cached entry pins its whole receive buffer, unless Options.CopyEntries is set.
package entrycache
