package overview

import (
	"testing"

	"geminga/pkg/storage/bookieclient"
)

func TestABookieIsNamedBeforeItIsFull(t *testing.T) {
	for _, c := range []struct {
		state        bookieclient.State
		stored, room uint64 // MiB
		warned       bool
	}{
		{bookieclient.Writable, 0, 600, false},
		{bookieclient.Writable, 15_000, 5000, false},
		{bookieclient.Writable, 17_000, 3000, true},
		{bookieclient.Writable, 0, 10, true}, // other programs have filled the disk
		{bookieclient.ReadOnly, 600, 0, false},
		{bookieclient.Silent, 0, 0, false},
	} {
		var s Storage
		s.Bookies = []bookieclient.BookieState{{ID: "b", State: c.state, StoredBytes: c.stored << 20, RoomBytes: c.room << 20}}
		if got := s.roomWarnings(); len(got) > 0 != c.warned {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
