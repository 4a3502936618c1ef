// Package settings holds the options of a bookie with their defaults and limits; package bookie passes them on under its own name.
// Raft counts the entries of a message, not their bytes, so Validate refuses options with which MaxAppendEntries of the largest
// proposals would not fit one (TestFaultsThatPass).
package settings
