// Package rawconn reads and writes the TCP connections between daemons without telling Go's scheduler.
//
// The sockets never block, so the scheduler need not know of a short call. But package net announces each one, which wakes the
// runtime's monitor thread in a process that was idle, and that thread then polls every 20 µs (decision 032).
//
// Waiting, deadlines and Close remain package net's, and errors have the same causes. Long writes and net.Buffers make the
// ordinary calls, during which other goroutines may have the processor.
package rawconn
