// Package group is the state machine of Kafka's groups: members, rebalances and committed offsets. It has no I/O, clock or
// goroutines. Callers pass the time, call Tick when Due says so, and store what Changes returns before they pass on an answer.
//
// In the classic protocol one of the members computes the assignment, so eager and cooperative rebalancing look the same here:
//
//	Empty ──join──▶ PreparingRebalance ──all have joined──▶ CompletingRebalance ──the leader syncs──▶ Stable
//	  ▲               │  ▲ joins wait                          │ syncs wait                             │
//	  └──nobody left──┘  └─────────── a member comes, goes or changes its metadata ─────────────────────┘
//
// In the consumer protocol (KIP-848) the group computes a target for each member, and each heartbeat takes its member one
// step towards it: first it gives up what it loses, then it gets what nobody else holds any more.
//
//	Groups    all groups of one log, and their timers      groups.go, scope.go, describe.go
//	classic   the classic protocol                         classic.go, classic_join.go, classic_sync.go
//	consumers the consumer protocol                        consumers.go, consumers_heartbeat.go, assignors.go
//	guest     a classic member among consumers             mixed.go, mixed_convert.go, mixed_wire.go
//	sharers   share groups                                 sharers.go, sharers_admin.go, sharers_records.go
//	offsets   commits, their deletion and expiry           offsets.go
//	topic ids members that outlast their topic            recreated.go
//	pending   offsets in open transactions                 pending.go
//	positions what topics keep for the groups              positions.go, subscribed.go
//	records   what is stored, and its format               records.go
//
// Promises:
//
//   - Each join and each sync is answered exactly once, unless the Groups are dropped.
//   - Applying all Changes, or a Snapshot and the Changes after it, gives the same groups. After Resume their members go on
//     without a rebalance.
//   - While a group exists, its generation and its epoch never decrease.
//   - In the consumer protocol no partition is held by two members at once.
//   - Offsets belong to a topic's id: those of a deleted topic never mix with those of a new topic of that name.
//
// A classic group of consumers changes to the consumer protocol with the first such member, and back after the last. An empty
// group takes either protocol, and keeps its offsets.
package group
