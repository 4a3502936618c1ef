// Package replication tests geo-replication between processes: Gemingas with each other, and with a real Pulsar.
package replication
