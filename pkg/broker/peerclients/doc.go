// Package peerclients knows which connections come from the replicators of a Pulsar, so that those can be told another limit of
// message size than clients.
//
// Pulsar's replicator drops, without an error, each entry that its own metadata takes past the size which the other side has
// announced. A chunk is always such an entry. Clients must not be told more than the real limit, because they fill their chunks
// up to it. But the size is announced in answer to CONNECT, where a replicator looks like any Java client: only its producer's
// name tells it apart, later.
//
// So a broker guesses by the client's address, role and version. When a producer shows that the guess was wrong, its connection
// is closed before it can send, and the client's next one gets the right answer. What is learnt is stored for all brokers, since
// a replicator that reconnects to a broker which guesses wrong would go by that broker's limit until its next attempt.
package peerclients
