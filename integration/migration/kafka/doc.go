// Package kafka tests geminga migrate with a source that speaks Kafka's protocol. By default that is a second Geminga.
// make campaign WHAT=kafka-migration moves a real Kafka, by the commands of docs/operating/migrating-from-kafka.md.
package kafka
