// Package journal is the write-ahead log that all Raft groups of a bookie share. It is also the ledgers' storage: entries
// are written here once and read from here.
//
//	Raft group 1     Raft group 2  …  Raft group n     ledger reads
//	   │ Append          │ SetStable      │ Truncate…       │ ReadAt(Place)
//	   ▼                 ▼                ▼                 │
//	┌──────────────── queue ─────────────────┐              │
//	└────────────────────┬───────────────────┘              │
//	                  writer  one pwrite, one fdatasync      │
//	                     │    for all that gathered         │
//	     ┌───────────────┼───────────────────┐              │
//	     ▼               ▼                   ▼              │
//	000000000007.seg   tail (newest bytes,  views           │
//	…0006 …0005 …      in memory)           index → place   │
//	     └───────────────┴──────────◄────────────────────────┘
//
// A compacted record leaves its group's log but stays in the journal until it is released. It can be
// moved, pruned to pieces, or replaced by a peer's copy (EachRecord, ReadPiece, Move, Keep, Release). A segment is recycled once
// no group holds a record in it. Releases are not stored, so the caller repeats them after a restart.
//
// The package knows nothing of Raft: a group is a number with a log of records (index, term, type, bytes) and a few stable
// values. It promises:
//
//   - With Options.SyncData, a call that returned nil survives any crash, and a call in progress is atomic.
//   - Unreadable data is ErrCorrupt, never ErrNotFound. Damage stops only the groups whose records it may have hit.
//   - After a failed or hung write nothing more is written: see Journal.
//
// All methods are safe for concurrent use. Close waits for the writer and for the preparer, which allocates the next
// segment.
//
// # Format
//
// Numbers are little endian. A segment is a preallocated file NNNNNNNNNNNN.seg. Segments are numbered consecutively from 1;
// recycling leaves gaps.
//
//	0          512                                                                     size
//	┌─────────┬──────────┬─────────┬─────────┬───┬──────────┬─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ┐
//	│ header  │ head     │ batch   │ batch   │ … │ end mark │ never written, or an older │
//	│         │ batch    │         │         │   │          │ life of the file           │
//	└─────────┴──────────┴─────────┴─────────┴───┴──────────┴─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ┘
//
//	header, 52 bytes and zeros up to 512
//	┌──────────┬─────────┬───────┬────────────┬─────────┬─────────────┬──────────┬─────┐
//	│ magic 8  │version 4│flags 4│ journal 8  │number 8 │first batch 8│ stamp 8  │sum 4│
//	└──────────┴─────────┴───────┴────────────┴─────────┴─────────────┴──────────┴─────┘
//
// A batch is one write. It is aligned and padded to 512 bytes, so that no write touches a sector with acknowledged data.
// Batch numbers continue across segments.
//
//	batch header, 48 bytes
//	┌─────┬───────┬─────────┬─────────┬───────┬─────────┬─────────────────┬───────┬─────┐
//	│sum 4│magic 4│number 8 │length 4 │count 4│groups 8 │groups before 8  │flags 4│check│ records … padding
//	└─────┴───────┴─────────┴─────────┴───────┴─────────┴─────────────────┴───────┴─────┘
//
//	record header, 48 bytes
//	┌─────┬──────────┬────────┬───────┬───────┬──────┬──────┬───┬──────┬───────┬───────┐
//	│sum 4│data sum 4│length 4│extra 4│group 4│kind 1│type 1│0 2│term 8│index 8│stamp 8│ data … extra …
//	└─────┴──────────┴────────┴───────┴───────┴──────┴──────┴───┴──────┴───────┴───────┘
//
// A header's sum is a crc32c seeded with the scrambled segment number xor the offset, so old contents of a recycled file
// and misplaced writes are invalid. The data sum is a plain crc32c of data and extra, which callers compute before they
// queue.
//
//	kind       group's log, values, kept     uses
//	entry      a record is added             all fields
//	truncate   index and above are removed   index
//	compact    index and below are kept      index
//	reset      all above index is forgotten  index
//	stable     a value is set                data = value, extra = key
//	state      what holds now (head only)    index = first, term = last, stamp = records so far, type 1 = damaged,
//	                                         data = stale before 8, then cuts: position 8, from 8 (cut.go)
//	move       a copy: its place is here now all fields
//	keep       pieces are kept               index, term, data = pieces, extra = of each piece: offset 4, length 4
//
// The head batch repeats every group's state and stable values, so older segments are needed only for their entries. The
// end mark is an empty batch. The newest segment has one only after Close.
//
// # Recovery
//
// Open reads the newest segment in full. For the others it reads the summary written when they were sealed (summary.go), a
// few bytes per record, and falls back to the segment. Damage under a summary is found by a read or by Scrub.
//
//   - A newest segment with an invalid header and nothing after its head was never used, and becomes a spare.
//   - A bad batch at the end of the newest segment is a torn, unacknowledged write, and is cut off.
//   - A bad batch before a valid one, or an older segment without an end mark, is corruption: see replay.
//   - An unreadable sector counts as a bad batch. At the end of a newest segment without a summary, Open fails: see
//     LoseEnd.
//   - A file that cannot be opened counts as having no valid batch. If it is the newest, Open fails too.
//   - A newest segment that is missing, or shorter than its summary says, is corruption.
//
// Open then rewrites and syncs the last batch, which may have been only in the page cache, writes an end mark over any torn
// remainder, and starts a new segment.
//
// # Checking
//
// OpenReader runs the same recovery on a locked, stopped journal without changing it, and reads every byte instead of the
// summaries. Scrub verifies the sealed segments of an open journal at a bounded rate.
//
// # Non-obvious
//
//   - After a kill, a damaged last batch looks like a torn one and is cut off (TestBitFlipsAfterKill).
//   - A write to a full disk may leave half a batch, which the next overwrites. The header's check covers the records'
//     sums, so old bytes cannot complete a torn batch (TestRefusedBatchIsNotMixedWithTheNext).
//   - Recovery relies on batch n being synced before n+1 is written. Do not pipeline (TestCrashSweep).
//   - Between arm and disarm the writer must not touch callers' memory, which the deadline may hand back (TestFaultSweep,
//     with the race detector).
//   - A failed request is not reused, because the writer may still hold it (poison.go, requests.put).
//   - Group.ops counts records, so that the next head shows which groups lost some. A new kind of record must be counted in
//     both publish and replay (TestBitFlips).
//   - State that lost records may have changed is marked damaged. Heads carry the mark (table.staleBefore) until the loss is
//     accepted (Acceptance, TestAcceptedLoss).
//   - Summaries are never synced, and never replace reading the newest segment (TestSummariesAgreeWithSegments). One that
//     exists proves where its segment ended (TestEndThatIsGone).
//   - Batches, heads included, must be contiguous: a summary stores no offsets (TestSummaryBehindHeadThatShrank).
//   - Truncations in a recycled segment survive in the heads, as cuts (cut.go, TestCrashSweep, TestRandom).
//   - The methods survey, used, identify and replay of recovery must not write, because Reader uses them
//     (TestReaderAgreesWithRecovery).
//   - ReadPiece may check only the blocks that it needs (blocks.go). Use ReadCopy to learn whether a record is whole.
//   - ReadUnchecked checks nothing. It is for callers whose bytes have checksums of their own.
//   - Truncated records are gone, but compacted ones are kept. Compact only committed records.
package journal
