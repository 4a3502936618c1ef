package placement

import (
	"testing"
	"time"

	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// One replica leaves, and who takes its place copies the group for long. Meanwhile another one is lost: the bookie that takes
// that place waits for its turn, and does not make way for the next one. It does when nothing is copied any more, and it still
// comes no further.
func TestNewcomerWaitsForItsTurn(t *testing.T) {
	for _, c := range []struct {
		name   string
		copies bool
		want   string
	}{
		{"the first one copies", true, ""},
		{"it has everything", false, "1:dfc(abe)"},
	} {
		groups, now, seen := parseGroups("1:dec(ab)"), time.Now(), Census{}
		for i := range uint64(100) {
			first := says("a", 1e6, false)
			if c.copies {
				first = says("a", i, false)
			}
			now = now.Add(time.Second)
			seen.Record(now, map[string]*bookiepb.StatusResponse{
				"a": says("a", 1e6, true), "b": nil, "c": says("a", 1e6, false), "d": first, "e": says("", 0, false), "f": {},
			}, time.Minute)
			seen.TrackProgress(groups)
		}
		if got := movesAfter(&seen, "a- b! c d e f", groups); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// A bookie that is decommissioned has been removed from a group, and is to keep what it has until all others have everything. One
// of them comes no further. It is replaced, or the decommission would never end.
func TestRemovedReplicaBlocksNoMove(t *testing.T) {
	groups, now, seen := parseGroups("1:dbc(a)"), time.Now(), Census{}
	for range 100 {
		now = now.Add(time.Second)
		seen.Record(now, map[string]*bookiepb.StatusResponse{
			"a": says("", 1000, false), "b": says("b", 2000, true), "c": says("", 1200, false), "d": says("b", 2000, false), "e": {},
		}, time.Minute)
		seen.TrackProgress(groups)
	}
	if got, want := movesAfter(&seen, "a- b c d e", groups), "1:dbe(ac)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// The group's leader, or the newcomer itself, gives no answer now and then. That is no progress of a newcomer that is stuck: it
// would never be replaced.
func TestStallSurvivesMissedProbes(t *testing.T) {
	groups, now, seen := parseGroups("1:dbc(a)"), time.Now(), Census{}
	lead := &bookiepb.StatusResponse{Groups: []*bookiepb.GroupStatus{{Group: 1, LeaderId: "b", Ready: true, Applied: 1000}}}
	for round := range 100 {
		answers := map[string]*bookiepb.StatusResponse{"a": nil, "b": lead, "c": lead, "d": {}}
		switch round % 10 {
		case 8:
			answers["b"], answers["c"] = nil, nil
		case 9:
			answers["d"] = nil
		}
		now = now.Add(time.Second)
		seen.Record(now, answers, time.Second)
		seen.TrackProgress(groups)
	}
	if got := seen.Stuck("d", time.Minute); len(got) != 1 {
		t.Errorf("a newcomer that has come no further for %s is not stuck", seen.behind[replicaKey{1, "d"}].lasted)
	}
}

func says(lead string, applied uint64, ready bool) *bookiepb.StatusResponse {
	return &bookiepb.StatusResponse{Groups: []*bookiepb.GroupStatus{{Group: 1, LeaderId: lead, Applied: applied, Ready: ready}}}
}

// movesAfter plans for hosts that are stuck where the census says so.
func movesAfter(seen *Census, text string, groups []metadata.GroupInfo) string {
	hosts := parseHosts(text)
	for i := range hosts {
		hosts[i].Lacks = seen.Stuck(hosts[i].ID, time.Minute)
	}
	return showMoves(newPlanner(hosts, groups, 3).Moves())
}
