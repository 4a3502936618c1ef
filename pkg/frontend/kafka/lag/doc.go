// Package lag brings committed offsets from the coordinators of groups to the owners of topics, which show how far each group
// is behind, and who its members are.
//
//	coordinator ──Publisher──▶ metadata: one key for each topic and partition of the groups ──watch──▶ Board on every broker
//
// The copy is for stats and metrics only. It may be a few seconds old, and nothing is delivered, kept or deleted by it.
package lag
