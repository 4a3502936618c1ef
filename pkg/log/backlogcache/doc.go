// Package backlogcache keeps entries in the memory that the machine has to spare, as the page cache does for Kafka.
//
// Entries are copied into blocks that all logs share, when they are confirmed or when a bookie has returned them a second time.
// Both ways they have been verified.
//
// The blocks that were used last stay ordinary memory, up to a quarter of what is free. The others are lent to the kernel (see
// sparemem), and so are those as soon as other programs take memory. If the kernel has taken a block, its entries are read from the
// bookies again.
//
// New entries push out the block that was used least recently. Entries from the bookies push out only what nobody has used for a
// minute, so a replay that is larger than the cache does not wipe it.
//
// Any goroutine may use the cache. It has one lock, and copies outside of it.
package backlogcache
