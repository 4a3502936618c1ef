// Package kafka speaks Kafka's protocol on the broker's core: the same I/O loops, topics, owners, limits and permissions that
// Pulsar's clients use. keys.go is the table of all requests; each has a file of its own, or shares one with its subject.
//
//	request ─▶ conn.Data ─┬─ Produce: on the loop ─▶ ingress.Conn.Publish ─▶ receipts fill in its answer ─┐
//	                      └─ any other: on a goroutine, while the connection's next requests wait ────────┴─▶ answers, in order
//
// Produce requests overlap. Any other request starts when those before it are answered, and runs alone, as in Kafka; so its
// handler may block. A connection has these parts, and a handler gets only the one that it needs:
//
//	conn        frames and headers; passes requests on      conn.go
//	pipeline    the order of answers, pauses in reading     pipeline.go, answers.go
//	producer    senders, checks of batches, receipts        senders.go, produce*.go
//	fetcher     readers of partitions, the fetch session    readers.go, fetch*.go, nearby*.go
//	login       certificates and SASL                       login.go, sasl.go
//	quotaMeter  the client's quotas                         quotas.go
//	auditor     the records of changes and refusals         audit*.go
//	client      who asks, and what it may see               client.go, permissions.go, topics.go, groups.go
//
// The requests of groups only translate names and check permissions (groups.go). Package coordinator runs and stores the groups,
// package group has their rules, and kafkalog/groupoffsets brings their offsets to the topics. Likewise the requests of
// transactions (transactions.go) only lead to the coordinator that Pulsar's clients use too. Package sharing serves share
// groups, and package fetchsession remembers the partitions that a connection fetches. Package relay connects a broker to the
// owners in other racks, whose partitions it serves to the consumers in its own.
//
// # Non-obvious
//
//   - Acknowledged messages are never truncated, so no leader epoch is needed. Answers name none, and clients then check none.
//   - An unknown idempotent producer may begin at any sequence. So after a batch has failed with an error that its client
//     retries, the connection answers what it has begun and closes: a batch that was sent behind it would overtake the retry.
//   - A broker that has lost a topic without knowing it has an old end. So whatever could reset a consumer is answered only after
//     the ownership is confirmed.
//   - A consumer with a rack is served by nearby*.go, so each guard of Fetch needs its counterpart there. The tests of consumers
//     take both paths.
//   - librdkafka before 2.11 looks for single versions, so Produce and JoinGroup are advertised from 0.
package kafka
