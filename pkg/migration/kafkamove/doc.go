// Package kafkamove moves topics from a running Kafka to a Geminga, each record at its own offset.
// docs/operating/migrating-from-kafka.md is the guide, pkg/cli/migrate has the commands, and package kafkaimport says how the
// brokers take the records.
//
//	Plan      reads both clusters                                     survey.go, selection.go, anchor.go
//	Copy      topics, ACLs, quotas and schemas                        copy.go, topics.go, configs.go, access.go, acls.go, schemas.go
//	          records, deletions, and the offsets of groups           pump.go, deletions.go, groups.go
//	Status    says what is under way                                  status.go, stall.go
//	Verify    compares the records of both sides                      verify.go, compare.go
//	Switch    copies until Kafka gets no more, and admits producers   copy.go
//	Finish    verifies, and lets retention and compaction begin       finish.go
//	Cancel    ends the copy, and goes on refusing producers           finish.go
//	Rollback  returns switched topics to Kafka                        rollback.go, rollback_records.go, rollback_offsets.go
//
// What it promises:
//
//  1. Only Rollback sends Kafka requests that change something.
//  2. Its state is on Geminga: the marks of the topics, and a journal (journal.go). So each step can be interrupted and repeated,
//     from any machine.
//  3. A group never gets an offset beyond the records that have been copied, and none while it has members on Geminga.
//  4. It passes over records that Kafka has deleted meanwhile only if every group had read them, or if gaps are accepted.
//  5. It does not undo what an operator has changed on Geminga after it was copied.
//  6. Between Cancel or Rollback and a forced Finish, Geminga acknowledges no record in the topics.
package kafkamove
