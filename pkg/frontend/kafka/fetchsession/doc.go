// Package fetchsession remembers the partitions that a connection fetches (KIP-227). A request then names only those whose offset
// has changed, and an answer only those with news.
//
// A partition that has nothing for its consumer rests: it waits at its log, and no Fetch looks at it until it is woken. So a Fetch
// costs as much as its busy partitions do, however many are idle.
//
// A session belongs to its connection, unlike in Kafka. So nobody can use or evict that of another client. A client that comes
// back on a new connection is told that its session is unknown, and sends all its partitions again.
package fetchsession
