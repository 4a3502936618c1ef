package keyshared

import "geminga/pkg/storage/ledger"

// A message that is delivered apart from its batch has a split id: the position of the batch, with a number in place of the
// entry that no entry has. Decision 048 says why a batch index cannot serve. Clients keep these ids, so the layout never changes:
//
//	0 │ 1 │ entry, 29 bits │ 0 │ size of the batch, 16 bits │ index, 16 bits
//	0 │ 1 │ entry, 29 bits │ 1 │ index, 32 bits                                 in a batch of 65,536 messages or more
//
// With the size, any broker can turn an acknowledgement into an ack set without reading the batch.
const (
	splitFlag  = 1 << 62
	entryShift = 33
	largeFlag  = 1 << 32
	sizeShift  = 16

	// SplittableEntries is the number of entries at the start of a ledger whose messages can have split ids.
	SplittableEntries = splitFlag >> entryShift
)

// SplitID returns the id of message index of the batch at a position, which has size messages. Consecutive messages have
// consecutive ids, and the first is a multiple of 65,536.
func SplitID(batch ledger.Position, index, size int32) ledger.Position {
	low := ledger.EntryID(size) << sizeShift
	if low >= largeFlag {
		low = largeFlag
	}
	batch.Entry = splitFlag | batch.Entry%SplittableEntries<<entryShift | low | ledger.EntryID(index)
	return batch
}

// IsSplitID reports that a position names a message of a batch, and not an entry.
func IsSplitID(p ledger.Position) bool { return p.Entry >= splitFlag && p.Entry != ledger.Latest.Entry }

// ParseSplitID is the reverse of SplitID. The size of a large batch is not known, and is 0.
func ParseSplitID(p ledger.Position) (batch ledger.Position, index, size int32) {
	if p.Entry&largeFlag != 0 {
		return EntryOf(p), int32(p.Entry & (1<<31 - 1)), 0
	}
	return EntryOf(p), int32(uint16(p.Entry)), int32(uint16(p.Entry >> sizeShift))
}

// EntryOf returns the entry that holds the message with a split id. It returns any other position as it is.
func EntryOf(p ledger.Position) ledger.Position {
	if IsSplitID(p) {
		p.Entry = (p.Entry - splitFlag) >> entryShift
	}
	return p
}

// Before compares the positions of entries and split ids in the order of the log.
func Before(a, b ledger.Position) bool {
	switch {
	case a.Ledger != b.Ledger:
		return a.Ledger < b.Ledger
	case (a.Entry >= splitFlag) == (b.Entry >= splitFlag):
		return a.Entry < b.Entry
	case a.Entry >= splitFlag:
		return (a.Entry-splitFlag)>>entryShift < b.Entry
	}
	return a.Entry <= (b.Entry-splitFlag)>>entryShift
}

// Compare is Before for sorting.
func Compare(a, b ledger.Position) int {
	switch {
	case a == b:
		return 0
	case Before(a, b):
		return -1
	}
	return 1
}
