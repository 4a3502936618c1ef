package replica

import (
	"sync"
	"testing"

	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
)

// The log is compacted by itself, when it has grown enough.
func TestSnapshotsAreTakenInTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSolo(t, func(o *settings.Options) { o.TrailingLogBytes, o.SnapshotLogBytes = -1, 8<<10 })
		var job sync.WaitGroup
		job.Go(func() { s.service.Groups.TakeSnapshots(t.Context()) })
		t.Cleanup(job.Wait)
		s.create(7)
		g := s.replica()
		next := ledger.EntryID(0)
		storagetest.Eventually(t, "the log does not begin with its first entry any more", func() bool {
			s.write(7, next, 1)
			next++
			return g.Store.Group.FirstIndex() > 1
		})
		if next < 10 {
			t.Errorf("%d entries of a kilobyte were enough", next)
		}
	})
}
