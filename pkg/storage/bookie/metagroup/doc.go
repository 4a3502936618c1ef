// Package metagroup is one replica of the metadata's Raft group: its log in bbolt, its state machine and its watchers. A commit
// ends as done, refused or unknown. A read that follows the Verifier sees every commit answered before it began. Damage in
// bbolt's file is found before bbolt reads it, and a member that has lost its log does not open.
package metagroup
