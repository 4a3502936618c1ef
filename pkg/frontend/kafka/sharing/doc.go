// Package sharing serves the requests of Kafka's share groups (KIP-932).
//
//	the group's coordinator    members and their topics               heartbeat.go, describe.go; package group
//	  │ groupoffsets.Board     which topics a group has, and who owns it
//	each partition's owner     sessions, fetches, acknowledgements    sessions.go, request.go, fetch.go; package sharepartition
//	                           a record's last deliveries             isolation.go, reservations.go
//	                           dead letters                           deadletters.go, deadletters_topic.go
//	any broker                 configs                                configs.go; package groupconfig
//
// The coordinator reads, moves and deletes start offsets by calling the owners (offsets.go, offsets_requests.go).
//
// Promises:
//
//   - A fetch creates a subscription only in a topic that the coordinator has stored, so deleting the group finds it.
//   - An answer leaves only when its acknowledgements are on a quorum.
//   - What a member holds is released when its session ends, which it does with the connection that has opened it.
//   - During the last two deliveries of a record, its member holds no other record of any broker that answers.
//   - With a dead-letter topic, a record is given up only after its letter is on a quorum. After a crash it may get a second one.
//   - A role that could not join a group can neither fetch nor acknowledge for it, nor change its configs.
package sharing
