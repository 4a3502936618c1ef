// Package entrycopy makes the copy of an entry that goes to another cluster, and reads from a copy where it was published.
// Replicators use it through package replication. It knows nothing of storage, so the command line can use it too, for the
// entries that it sends in place of Pulsar's replicators.
package entrycopy
