// Package kafkaclient reaches a Kafka, or the Kafka listener of a Geminga, for geminga migrate. It reads the client.properties of
// Kafka's tools (properties.go, sasl.go), and has the requests about logs (logs.go, produce.go), topics (topics.go), groups
// (groups.go), and ACLs, quotas and users (access.go).
//
// franz-go keeps the connections and logs in, and its kadm makes the admin calls. Three of those are built by hand, because kadm
// cannot give each item of a request its own values: CreateTopics, IncrementalAlterConfigs and CreateAcls. franz-go's consumer
// and producer are not used, since batches must stay as they are stored.
//
// A call does not wait for a cluster to recover: Retryable tells its caller whether to try again.
package kafkaclient
