package bookieclient

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// gathering returns a client of groups 1 to 3 on the same bookies, and group 4 on others.
func gathering(change func(*bookiepb.GroupStatus)) *Client {
	c := &Client{env: env{opts: Options{Gather: true}, topology: newTopology(nil, time.Second)}}
	c.streams.env = &c.env
	status, streams := &bookiepb.StatusResponse{BookieId: "a", Address: "a"}, map[ledger.GroupID]*stream{}
	for i, replicas := range [][]string{{"a", "b", "c"}, {"b", "c", "a"}, {"c", "a", "b"}, {"d", "a", "b"}} {
		id := ledger.GroupID(i + 1)
		c.topology.setBookie(replicas[0], replicas[0])
		c.topology.setGroup(metadata.GroupInfo{ID: id, Replicas: replicas})
		status.Groups = append(status.Groups, &bookiepb.GroupStatus{Group: uint32(id), Ready: true})
		change(status.Groups[i])
		streams[id] = newStream(&c.env, nil, id)
	}
	c.streams.all.Store(&streams)
	c.topology.setStatuses(time.Now(), map[string]*bookiepb.StatusResponse{"a": status})
	return c
}

func placeMany(c *Client, first ledger.ID, n int, avoid ledger.GroupID) map[ledger.GroupID]int {
	placed := map[ledger.GroupID]int{}
	for id := first; id < first+ledger.ID(n); id++ {
		group := c.place(id, avoid)[0]
		c.streams.get(group).ledgerCreated(id, c.gathers(time.Now()))
		placed[group]++
	}
	return placed
}

func TestLedgersGather(t *testing.T) {
	type counts = map[ledger.GroupID]int
	for name, tc := range map[string]struct {
		change  func(*bookiepb.GroupStatus)
		ledgers int
		avoid   ledger.GroupID
		want    counts
	}{
		"each set of bookies gets its share": {func(*bookiepb.GroupStatus) {}, 40, 0, counts{1: 30, 4: 10}},
		"not in a group to be avoided":       {func(*bookiepb.GroupStatus) {}, 40, 1, counts{2: 30, 4: 10}},
		"not without a leader":               {func(g *bookiepb.GroupStatus) { g.Ready = g.Group != 1 }, 40, 0, counts{2: 30, 4: 10}},
		"not at a high rate": {
			func(g *bookiepb.GroupStatus) { g.AppendRate = crowdedRate / 2 }, 40, 0, counts{1: 10, 2: 10, 3: 10, 4: 10},
		},
		"not very many":                      {func(*bookiepb.GroupStatus) {}, 2000, 0, counts{1: 500, 2: 500, 3: 500, 4: 500}},
		"some load does not drive them away": {func(g *bookiepb.GroupStatus) { g.AppendRate = 1 << 20 }, 40, 0, counts{1: 30, 4: 10}},
	} {
		if got := placeMany(gathering(tc.change), 1, tc.ledgers, tc.avoid); !maps.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

type countedMoves struct {
	ledger.Waiter
	moves *int
}

func (w countedMoves) Move() { *w.moves++ }

func TestCrowdedGroupSendsTwoThirdsAwayOnce(t *testing.T) {
	c := gathering(func(*bookiepb.GroupStatus) {})
	placeMany(c, 1, 40, 0)
	s, moves := c.streams.get(1), 0
	for id := range s.openLedgers {
		s.writers[id] = &writer{waiter: countedMoves{moves: &moves}}
	}
	var seen []int
	for _, rate := range []int{crowdedRate - 1, crowdedRate, 10 * crowdedRate} {
		s.sentBytes = rate
		c.streams.spreadIfCrowded(s, s.measuredAt.Add(time.Second))
		seen = append(seen, moves)
	}
	if fmt.Sprint(seen) != "[0 20 20]" {
		t.Errorf("moves so far at each rate: %v", seen)
	}
	if got := placeMany(c, 100, 20, 0); got[2] != 10 || got[3] != 10 {
		t.Errorf("their new ledgers went to %v", got)
	}
}

func TestCommitTimeIgnoresQueueing(t *testing.T) {
	var c Client
	for i := range 2000 {
		c.commitTime.add([]time.Duration{time.Second, time.Millisecond, 20 * time.Millisecond}[i%3])
	}
	if got := c.CommitTime(); got < 900*time.Microsecond || got > 1100*time.Microsecond {
		t.Errorf("%v, want about 1ms", got)
	}
}
