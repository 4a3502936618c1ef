// Package settings holds a bookie's options with their defaults and limits; package bookie re-exports them. Raft limits the
// entries in a message but not their bytes, so Validate checks that the largest call fits into one (TestTransientFaults).
package settings
