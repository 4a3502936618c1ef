package backup_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

var moving = backup.Request{Kind: backup.Move, From: "memory", To: "new"}

// addStore restarts a site with a further store, named new.
func (s *site) addStore() *storetest.Store {
	store := &storetest.Store{}
	s.changes = append(s.changes, func(o *brokertest.Options) {
		o.Tiering.Stores = append(o.Tiering.Stores, tiering.Store{Name: "new", Store: store})
	})
	s.restart()
	return store
}

// removeOldStore restarts a site with the new store in the place of its first.
func (s *site) removeOldStore() {
	s.changes = append(s.changes, func(o *brokertest.Options) {
		last := len(o.Tiering.Stores) - 1
		o.Tiering.Stores[0], o.Tiering.Stores = o.Tiering.Stores[last], o.Tiering.Stores[:last]
	})
	s.restart()
}

func TestAMoveFailsAtEveryRequest(t *testing.T) {
	atEveryRequest(t, 12, func(t *testing.T, n int, m mishap) bool {
		s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce)
		s.publish(orders, 0, 4)
		brokertest.Elapse(2 * check)
		id := s.backUp()
		s.objects = s.swapFor(s.addStore())
		happened := s.at(n, m)
		_, err := s.Backups.Start(t.Context(), moving)
		s.must(err)
		brokertest.Elapse(50 * time.Second)
		did := happened()
		s.restart()
		s.want(orders, 0, 4)
		s.do(moving)
		s.wantProblem("")
		s.removeOldStore()
		s.want(orders, 0, 4)
		s.wantRestorable(id, orders, 0, 4)
		return did
	})
}

// swapFor keeps the site's first store in its settings, so that the helpers can look at another.
func (s *site) swapFor(other *storetest.Store) *storetest.Store {
	first := s.objects
	s.changes = slices.Insert(s.changes, 0, func(o *brokertest.Options) { o.Tiering.Stores[0].Store = first })
	return other
}

func TestARestoredClusterMovesAwayWhileItServes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := offloaded(t)
		old := source.backUp()
		s := newSite(t, "b", source.objects, offloadsAtOnce)
		s.do(restoring(old, "", ""))
		source.crash()
		s.do(adopting("a"))
		s.publish(salaries, 0, 3)
		s.setPolicies(salaries, func(p *policy.Policies) { p.Offload = policy.Offload{"managedLedgerOffloadBucket": []byte(`"memory"`)} })
		own := s.backUp()
		fresh := s.addStore()
		fresh.SetDelay(15 * time.Second)
		job, err := s.Backups.Start(t.Context(), moving)
		sent := 3
		for ; err == nil && job.Running; sent += 3 {
			s.publish(salaries, sent, sent+3)
			s.want(orders, 0, 6)
			brokertest.Elapse(check)
			job, err = s.Backups.Job(t.Context(), job.ID)
		}
		if err != nil || job.Error != "" || job.Moved.Backups != 2 || len(job.Notes) > 0 {
			t.Fatalf("the move ends with %+v, %v", job, err)
		}
		s.wantNoObjects("holds/")
		fresh.SetDelay(0)
		s.objects = s.swapFor(fresh)
		s.removeOldStore()
		s.want(orders, 0, 6)
		s.publish(salaries, sent, sent+3)
		brokertest.Elapse(3 * check)
		s.want(salaries, 0, sent+3)
		if slices.ContainsFunc(s.list(salaries).Ledgers, func(l ledgerlist.Ledger) bool { return l.Closed && l.OnBookies() }) {
			t.Error("a policy that names the old store does not offload any more")
		}
		s.do(verifying(old))
		s.do(verifying(own))
		s.refuses(backup.Request{Kind: backup.Move, From: "new", To: "memory"}, "give it a new name")
		s.deleteTopic(orders)
		s.deleteTopic(salaries)
		s.deleteBackup(old)
		s.deleteBackup(own)
		s.wantNoObjects(archive.LedgersPrefix)
	})
}

func TestALostStoreIsReplacedFromTheSecond(t *testing.T) {
	for name, lose := range map[string]func(*storetest.Store){
		"it hangs":    func(store *storetest.Store) { store.Always(storetest.Hangs) },
		"it refuses":  func(store *storetest.Store) { store.Always(storetest.Refuses) },
		"it is empty": func(store *storetest.Store) { _ = store.Delete(context.Background(), store.Keys("")...) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce, withVault(&storetest.Store{}))
				s.publish(orders, 0, 6)
				brokertest.Elapse(3 * check)
				s.backUp()
				s.publish(salaries, 0, 3)
				brokertest.Elapse(3 * check)
				lose(s.objects)
				fresh := s.addStore()
				brokertest.Elapse(time.Minute)
				s.want(orders, 0, 6)
				s.incomplete(taking, salaries)
				s.refuses(moving, "add --lost")
				lost := moving
				lost.Lost = true
				s.incomplete(lost, salaries)
				s.acceptLosses()
				s.removeOldStore()
				s.must(archive.Verify(t.Context(), fresh, &s.list(orders).Ledgers[1], func(int64) {}))
				s.publish(salaries, 3, 4)
				s.want(salaries, 3, 4)
				s.do(verifying(s.backUp()))
			})
		})
	}
}

func TestTwoStoresMeanTwoCopiesAfterARestore(t *testing.T) {
	for _, lost := range []string{"memory", "vault"} {
		t.Run(lost, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				stores := map[string]*storetest.Store{"memory": {}, "vault": {}}
				source := newSite(t, "a", &storetest.Store{}, withVault(stores["vault"]))
				source.publish(orders, 0, 7)
				id := source.backUp()
				source.crash()
				s := newSite(t, "b", stores["memory"], withVault(stores["vault"]))
				s.do(restoring(id, "", ""))
				brokertest.Elapse(time.Second)
				s.collect()
				s.must(stores[lost].Delete(t.Context(), stores[lost].Keys("")...))
				s.restart()
				s.want(orders, 0, 7)
			})
		})
	}
}

// versioned is a bucket that keeps what is deleted.
type versioned struct{ objectstore.Store }

func (versioned) KeepsVersions(context.Context) (bool, error) { return true, nil }

func TestAPruneDoesNotCountBytesThatStayAsVersions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := offloaded(t)
		s.changes = append(s.changes, func(o *brokertest.Options) { o.Tiering.Stores[0].Store = versioned{s.objects} })
		s.restart()
		s.deleteTopic(orders)
		if c := s.do(pruning).Collected; c.Bytes != 0 || c.VersionedBytes == 0 || !slices.Equal(c.Versioned, []string{"memory"}) {
			t.Errorf("it reports %+v", c)
		}
	})
}

func TestAMoveToTheSamePlaceIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := offloaded(t)
		s.changes = append(s.changes, func(o *brokertest.Options) {
			o.Tiering.Stores = append(o.Tiering.Stores, tiering.Store{Name: "new", Store: s.objects})
		})
		s.restart()
		s.refuses(moving, "not separate")
		lost := moving
		lost.Lost = true
		s.refuses(lost, "not separate")
		s.wantNoObjects("probe")
		s.wantProblem("")
		s.want(orders, 0, 6)
	})
}
