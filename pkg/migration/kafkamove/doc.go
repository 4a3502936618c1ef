// Package kafkamove moves topics from a running Kafka to a Geminga, each record at its own offset.
// docs/operating/migrating-from-kafka.md is the guide, pkg/cli/migrate has the commands, and package kafkaimport says how the
// brokers take the records.
//
//	Plan    reads both clusters                                               survey.go, topics.go, access.go, schemas.go
//	Copy    topics, ACLs, quotas and schemas; records; offsets of groups      copy.go, pump.go, groups.go
//	Status  what is under way                                                 status.go
//	Verify  compares the records of both sides                                verify.go, compare.go
//	Switch  copies until Kafka's topics stand still, and admits producers     copy.go
//	Finish  verifies, and lets retention and compaction begin                 finish.go
//	Cancel  does only the last                                                finish.go
//
// What it promises:
//
//  1. It sends Kafka no request that changes anything.
//  2. It stores nothing but the marks of the topics. So each step can be interrupted and repeated, from any machine.
//  3. A group never gets an offset beyond the records that have been copied, and none while it has members on Geminga.
//  4. It passes over records that Kafka has deleted meanwhile only if every group had read them, or if gaps are accepted.
package kafkamove
