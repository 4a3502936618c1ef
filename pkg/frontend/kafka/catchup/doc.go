// Package catchup keeps the answers short for a consumer that is behind in several partitions. Reading and sending a megabyte of
// each at once keeps a broker busy for ten milliseconds, and every step of a new message then waits that long.
//
// So those partitions take turns, and the one that has waited longest comes first. The others of the same consumer are never held
// back. A distant consumer gets long answers, because each answer costs it a round trip.
package catchup
