// Package kafkagroups shows and resets Kafka's groups for the whole cluster, on whichever broker is asked.
//
//	the group's coordinator:        state, members, committed offsets ─┐
//	the owner of each partition:    first and next offset ─────────────┴─▶ Detail (describe.go), or the moves of a reset (reset.go)
//	every broker, and the inventory ─────────────────────────────────────▶ Page (list.go), which opens no topic
//
// The coordinator checks the caller's permissions, since only it knows which topics a group has. A reset is planned here and
// committed as plain offsets, so that repeating the commit cannot shift a group twice.
package kafkagroups
