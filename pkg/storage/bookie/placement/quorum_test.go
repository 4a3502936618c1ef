package placement

import (
	"strings"
	"testing"

	"geminga/rpc/bookiepb"
)

func TestWhomAStopWaitsFor(t *testing.T) {
	// The states are those of the voters a, b, c…, of which a wants to stop.
	for states, want := range map[string]string{
		"well":                     "",
		"well down":                "",
		"well well well":           "",
		"well requested well":      "",
		"well down well":           "b",
		"well stopping well":       "b",
		"well well behind":         "c",
		"well well lagging":        "c",
		"well well filling":        "c",
		"well well leaderless":     "c",
		"well full well":           "b",
		"full full well":           "",
		"well full full":           "",
		"full down well":           "b",
		"well down well well":      "b",
		"well down well well well": "",
		"well down well well full": "be",
		"well down down well well": "bc",
	} {
		q, answers := Quorum{Group: 1, Applied: 1000}, Answers{}
		for i, state := range strings.Fields(states) {
			id := string(rune('a' + i))
			q.Voters = append(q.Voters, id)
			g := &bookiepb.GroupStatus{Group: 1, LeaderId: "a", Applied: 990, Behind: state == "behind", Filling: state == "filling"}
			answers[id] = &bookiepb.StatusResponse{
				Groups: []*bookiepb.GroupStatus{g}, StopRequested: state == "requested", Stopping: state == "stopping", DiskFull: state == "full",
			}
			switch state {
			case "down":
				answers[id] = nil
			case "lagging":
				g.Applied = 100
			case "leaderless":
				g.LeaderId = ""
			}
		}
		if got := strings.Join(q.WaitsFor("a", answers), ""); got != want {
			t.Errorf("%s: waits for %q, want %q", states, got, want)
		}
		if got := q.WaitsFor("newcomer", answers); got != nil {
			t.Errorf("%s: a replica without a vote waits for %v", states, got)
		}
	}
}
