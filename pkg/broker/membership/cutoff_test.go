package membership

import (
	"testing"

	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/sys/cluster"
)

func TestCutOffOrOutage(t *testing.T) {
	storage := func(metadata, ledgers bookieclient.State) bookieclient.Storage {
		return bookieclient.Storage{
			Metadata: bookieclient.GroupState{State: metadata}, Groups: []bookieclient.GroupState{{State: ledgers}},
		}
	}
	const up, down, long = bookieclient.Writable, bookieclient.Leaderless, 100
	well, none := storage(up, up), storage(down, down)
	type step struct {
		storage bookieclient.Storage
		other   string // what the other broker gossips, or what has become of it
		checks  int
		want    string
	}
	for name, steps := range map[string][]step{
		"cut off from the bookies": {{none, storageReached, cutOffAfter, storageCutOff}, {well, storageReached, 1, storageReached}},
		"cut off from everybody":   {{none, "silent", long, storageCutOff}},
		"general outage": {
			{none, storageMissing, long, storageMissing}, {none, storageReached, cutOffAfter - 1, storageMissing},
		},
		"the outage spreads":      {{none, storageReached, long, storageCutOff}, {none, storageMissing, 1, storageMissing}},
		"the other was killed":    {{none, "stopped", long, storageMissing}},
		"the other left long ago": {{well, "silent", long, storageReached}, {none, "silent", long, storageMissing}},
		"the other is older":      {{none, "", long, storageMissing}},
		"ledgers still work":      {{storage(down, up), "silent", long, storageMissing}},
		"full disks":              {{storage(up, bookieclient.ReadOnly), storageReached, long, storageReached}},
	} {
		c := cutOffDetector{others: map[string]*otherBroker{}}
		for i, s := range append([]step{{well, storageReached, 1, storageReached}}, steps...) {
			c.stopped = func(cluster.Member) bool { return s.other == "stopped" }
			others := []cluster.Member{{Name: "other", Services: map[string]string{serviceStorage: s.other}}}
			if s.other == "silent" || s.other == "stopped" {
				others = nil
			}
			var got string
			for range s.checks {
				got = c.check(s.storage, others)
			}
			if got != s.want {
				t.Errorf("%s, step %d: %q, want %q", name, i, got, s.want)
			}
		}
	}
}
