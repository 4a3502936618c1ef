package bookieclient

import (
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/bookiepb"
)

// inRackB returns a client in the rack of bookie b, of groups 1 to 3 that are led by a, b and c.
func inRackB() (_ *Client, report func(leaderOf2 string, readOnly bool)) {
	c := gathering(func(*bookiepb.GroupStatus) {})
	c.opts.Rack = "rack-b"
	report = func(leaderOf2 string, readOnly bool) {
		round := map[string]*bookiepb.StatusResponse{}
		for _, id := range []string{"a", "b", "c"} {
			c.topology.setRack(id, "rack-"+id)
			round[id] = &bookiepb.StatusResponse{BookieId: id, Address: id, ReadOnly: readOnly && id == "b"}
		}
		for i, id := range []string{"a", leaderOf2, "c"} {
			round[id].Groups = append(round[id].Groups, &bookiepb.GroupStatus{Group: uint32(i + 1), Ready: true})
		}
		c.topology.setStatuses(time.Now(), round)
	}
	report("b", false)
	return c, report
}

func TestLedgersGoToTheGroupThatIsLedInTheRack(t *testing.T) {
	for name, tc := range map[string]struct {
		leader   string
		readOnly bool
		avoid    ledger.GroupID
		want     ledger.GroupID
	}{
		"it is healthy":       {"b", false, 0, 2},
		"it is to be avoided": {"b", false, 2, 1},
		"its leader is full":  {"b", true, 0, 1},
		"it is led elsewhere": {"c", false, 0, 1},
	} {
		c, report := inRackB()
		report(tc.leader, tc.readOnly)
		if got := placeMany(c, 1, 40, tc.avoid); !maps.Equal(got, map[ledger.GroupID]int{tc.want: 40}) {
			t.Errorf("%s: %v, want all in group %d", name, got, tc.want)
		}
	}
}

func TestWritersReturnOnceTheRackHasLedForAWhile(t *testing.T) {
	c, report := inRackB()
	var far, near int
	c.streams.get(1).writers[1] = &writer{waiter: countedMoves{moves: &far}}
	c.streams.get(2).writers[2] = &writer{waiter: countedMoves{moves: &near}}
	var since time.Time
	now := time.Now()
	for i, step := range []struct {
		leader string
		after  time.Duration
		moves  int
	}{{"b", 0, 0}, {"c", returnAfter, 0}, {"b", time.Second, 0}, {"b", returnAfter - 1, 0}, {"b", 1, 1}} {
		report(step.leader, false)
		now = now.Add(step.after)
		c.checkReturn(&since, now)
		if far != step.moves || near != 0 {
			t.Fatalf("step %d: %d writers of another rack and %d of this one were moved", i, far, near)
		}
	}
}

func TestReadsStayInTheRackWhileItsReplicaServes(t *testing.T) {
	for name, tc := range map[string]struct {
		answer func(waits bool) bookiepb.Code // of the replica in the rack
		want   string                         // who is asked in two reads; + marks a read that may wait
	}{
		"it has the entry": {func(bool) bookiepb.Code { return bookiepb.Code_OK }, " near near"},
		"it is a late follower": {func(waits bool) bookiepb.Code {
			return map[bool]bookiepb.Code{false: bookiepb.Code_BEHIND, true: bookiepb.Code_OK}[waits]
		}, " near near+ near near+"},
		"it is catching up":   {func(bool) bookiepb.Code { return bookiepb.Code_BEHIND }, " near near+ far far"},
		"its copy is damaged": {func(bool) bookiepb.Code { return bookiepb.Code_UNREADABLE }, " near far near far"},
	} {
		bubble.Test(t, func(t *testing.T) {
			f := newFakeCluster(t, 3, 1)
			c := f.client(t, func(o *Options) { o.Rack = "here" })
			ready(t, c, 1)
			a, w := f.author(ledger.Ref{ID: 6, Group: 1}), newWaitLog(t, f)
			a.append(c, w, 10)
			w.awaitLast(a.ref, 0)
			c.topology.setRack("b2", "here")
			c.discovery.pollOnce()
			var mu sync.Mutex
			asked := ""
			f.setHooks(hooks{read: func(b *fakeBookie, req *bookiepb.ReadRequest) bookiepb.Code {
				time.Sleep(time.Duration(req.WaitMillis) * time.Millisecond)
				mu.Lock()
				defer mu.Unlock()
				if b.index != 2 {
					asked += " far"
					return bookiepb.Code_OK
				}
				asked += fmt.Sprint(" near", map[bool]string{true: "+"}[req.WaitMillis > 0])
				return tc.answer(req.WaitMillis > 0)
			}})
			for range 2 {
				if _, err := read(t, c, a.ref, 0, 0, ledger.Limits{}); err != nil {
					t.Fatal(err)
				}
			}
			if asked != tc.want {
				t.Errorf("%s: asked%s, want%s", name, asked, tc.want)
			}
		})
	}
}
