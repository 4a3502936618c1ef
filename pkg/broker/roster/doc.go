// Package roster remembers which brokers belong to the cluster, which gossip forgets within seconds.
//
// Each broker keeps a record in the metadata, and marks it when it is told to stop. A broker that has a record and is not alive
// has left in order if the record is marked, and is missing if not. It stays missing, across restarts of all others, until it
// comes back or an operator forgets it.
//
// The roster informs people, and lets Kafka's Metadata name the replicas that are offline. No lookup and no takeover reads it.
// Bookies need none, because their groups name them until their replicas have been replaced.
package roster
