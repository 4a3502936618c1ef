// Package groupoffsets brings the offsets and members of Kafka's groups from their coordinators to the owners of topics, which
// keep messages for the groups and show their lag.
//
//	coordinator ──Publisher──▶ metadata: one key for each topic and partition of the groups ──watch──▶ Board on every broker
//
// The copy may be a few seconds old, but it never asks for less than a group needs. A coordinator publishes a new member, a first
// offset, and an offset that moves back before it answers the request. Before an owner deletes messages, it calls Board.Confirm.
package groupoffsets
