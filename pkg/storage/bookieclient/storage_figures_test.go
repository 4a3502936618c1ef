package bookieclient

import (
	"fmt"
	"testing"
	"time"

	"geminga/rpc/bookiepb"
)

func TestFiguresComeFromTheLatestLeader(t *testing.T) {
	report := func(second int64, id string, groups ...*bookiepb.GroupStatus) statusReport {
		return statusReport{time.Unix(second, 0), &bookiepb.StatusResponse{BookieId: id, Room: 100, Groups: groups}}
	}
	s := Storage{
		Bookies: []BookieState{{ID: "new"}, {ID: "old"}, {ID: "silent"}},
		Groups:  []GroupState{{Group: 1, State: Writable}, {Group: 2, State: Leaderless}},
	}
	s.addFigures([]statusReport{
		report(2, "new", &bookiepb.GroupStatus{Group: 1, Ready: true, Bytes: 7}),
		report(1, "old", &bookiepb.GroupStatus{Group: 1, Ready: true, Bytes: 5},
			&bookiepb.GroupStatus{Group: 2, Ready: true, Bytes: 1}),
	})
	got := fmt.Sprintf("%s %d %q; %d %d %d", s.Groups[0].Leader, s.Groups[0].Bytes, s.Groups[1].Leader, s.Bookies[0].RoomBytes,
		s.Bookies[1].StoredBytes, s.Bookies[2].RoomBytes)
	if want := `new 7 ""; 100 6 0`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
