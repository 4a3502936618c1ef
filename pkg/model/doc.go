// Package model says what every reader is owed, and which rule takes what away. Only tests use it. Its own test runs one broker with
// both protocols under random operations in virtual time, on bookies that are a stand-in, so that days pass quickly.
// cmd/internal/simulation holds a whole cluster under faults to the same rules. These are the places where features meet, so every
// new one gets its operations and its rule there.
//
// The test checks these promises:
//
//   - Each reader gets every record that no rule of the operator has removed, in order and unchanged.
//   - No reader gets a record of a transaction that is open or aborted.
//   - A broker in another rack finds the same batches in the bookies and stores as the owner has named to it.
//   - A reader with a schema decodes the value that was sent, or is told that it cannot.
//   - An offset never names two records, and a record never has two offsets.
//   - A share group gives up a record on which its workers fail, and no other. Its dead-letter topic then has the record.
//   - No message overtakes an earlier one with its key in a Key_Shared subscription, while consumers join and leave.
//   - A reader that searches by time gets every record from the first one on that has this time or a later one.
//   - A stream consumer of a scalable topic gets each key in order, across splits and merges.
//   - A table gets each record once. It keeps its positions across crashes and restores, and a stale writer cannot commit.
//
// Both tests share the rules, and also segments.go for scalable topics, history.go for imports and codec.go for typed values. The
// files of this package's test are:
//
//	steps_test.go    the random operations
//	world_test.go    the broker, its crashes, and time
//	stores_test.go   offloading, backups, and the loss of all disks
//	imports_test.go  topics that have been moved from a Kafka
//	schemas_test.go  values whose schema both protocols share
//	kafka_test.go    Kafka's producers and consumers
//	nearby_test.go   consumers that read through a broker in another rack
//	share_test.go    Kafka's share groups
//	workers_test.go  those whose workers fail on some records
//	pulsar_test.go   Pulsar's
//	keyorder_test.go Key_Shared subscriptions
//	times_test.go    searches by time, in both protocols
//	tables_test.go   Iceberg tables, as far as the broker takes part
//	scalable_test.go a scalable topic beside the others, in runs of its own
//
// A failure prints its seed and its steps; -properties.first runs that seed. The order of goroutines is not seeded, so a failure
// that depends on it may need several runs. testdata/mutations has faults that the test must find: make campaign WHAT=mutations.
package model
