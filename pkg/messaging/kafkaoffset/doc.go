// Package kafkaoffset knows the offsets that a partition has left out at its restores.
//
//	in the backup        │ a gap: the lost records had some of these │ new records
//	0 … From-1           │ From … To-1                               │ To …
//
// A consumer may have read beyond the backup, and would skip new records that got the same offsets again. So those begin at the
// time of the restore in microseconds. No earlier history of the partition has come so far, whichever backup it began with, unless
// it has taken more than a million records a second since a restore of its own.
//
// An operator who knows how far the lost history went can choose a smaller gap: see GapChoice.
//
// All offsets from From to To are the same place in the log. Whoever subtracts offsets, or adds to one, asks Gaps.
package kafkaoffset
