package backup_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

func (s *site) backups() []manifest.Summary {
	s.t.Helper()
	listing, err := s.Backups.List(s.t.Context(), "")
	s.must(err)
	return listing.Backups
}

// A backup that fails may or may not be listed. Each that is listed is whole, and the next one succeeds.
func TestBackupsFailAtEveryRequest(t *testing.T) {
	atEveryRequest(t, 12, func(t *testing.T, n int, m mishap) bool {
		s := newSite(t, "a", &storetest.Store{})
		s.publish(orders, 0, 2)
		first := s.backUp()
		s.publish(orders, 2, 5)
		s.objects.SetDelay(10 * time.Millisecond)
		brokertest.Elapse(time.Second)
		happened := s.at(n, m)
		_, err := s.Backups.Start(t.Context(), backup.Request{Kind: backup.Take})
		s.must(err)
		brokertest.Elapse(50 * time.Second) // a request that hangs has ended, and the first check has not begun
		did := happened()
		s.restart()
		s.collect()
		s.backUp()
		for _, b := range s.backups() {
			other := newSite(t, "of-"+b.ID, s.objects)
			other.do(backup.Request{Kind: backup.Verify, Backup: b.ID})
			other.do(restoring(b.ID, "", ""))
			other.want(orders, 0, map[bool]int{true: 2, false: 5}[b.ID == first])
			other.deleteTopic(orders)
			other.collect()
			other.crash()
			s.deleteBackup(b.ID)
		}
		for _, prefix := range []string{archive.LedgersPrefix, "backups/", "holds/"} {
			s.wantNoObjects(prefix)
		}
		return did
	})
}

func TestABackupUploadsOnlyWhatIsNew(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{})
		take := func() *manifest.Summary { return s.do(backup.Request{Kind: backup.Take}).Backup }
		s.publish(orders, 0, 4)
		first := take()
		if first.NewBytes != first.Bytes || first.Bytes == 0 || first.Partitions != 1 {
			t.Fatalf("the first is %+v", first)
		}
		if same := take(); same.NewBytes != 0 || same.Bytes != first.Bytes {
			t.Fatalf("without new messages it is %+v", same)
		}
		s.publish(orders, 4, 8)
		if next := take(); next.NewBytes != first.Bytes || next.Bytes != 2*first.Bytes {
			t.Fatalf("with as many again it is %+v, after %+v", next, first)
		}
	})
}

func TestABackupUsesOffloadedObjectsAndKeepsThem(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce)
		s.publish(orders, 0, 6)
		brokertest.Elapse(3 * check)
		taken := s.do(backup.Request{Kind: backup.Take}).Backup
		if taken.NewBytes != 0 {
			t.Errorf("it has uploaded %d bytes", taken.NewBytes)
		}
		s.deleteTopic(orders)
		brokertest.Elapse(3 * time.Hour)
		s.do(restoring(taken.ID, orders, ""))
		s.deleteBackup(taken.ID)
		s.restart()
		s.want(orders, 0, 6)
		s.deleteTopic(orders)
		s.collect()
		s.wantNoObjects(archive.LedgersPrefix)
	})
}

func TestABackupInAnotherStoreNeedsNoOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		vault := &storetest.Store{}
		s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce, func(o *brokertest.Options) {
			o.Tiering.Stores, o.Backup.Store = append(o.Tiering.Stores, tiering.Store{Name: "vault", Store: vault}), "vault"
		})
		s.publish(orders, 0, 7)
		brokertest.Elapse(3 * check)
		id := s.backUp()
		if again := s.do(backup.Request{Kind: backup.Take}).Backup; again.NewBytes != 0 {
			t.Errorf("the second has uploaded %d bytes", again.NewBytes)
		}
		s.collect()
		other := newSite(t, "b", vault)
		other.do(restoring(id, "", ""))
		other.want(orders, 0, 7)
	})
}

func TestLedgersThatAreDeletedDuringABackupAreInIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{}, func(o *brokertest.Options) { o.Ledger.MaxEntriesPerLedger = 1 })
		s.publish(orders, 0, 200)
		s.objects.SetDelay(time.Second)
		_, err := s.Backups.Start(t.Context(), backup.Request{Kind: backup.Take})
		s.must(err)
		for len(s.objects.Keys(archive.LedgersPrefix)) == 0 {
			brokertest.Elapse(100 * time.Millisecond)
		}
		s.deleteTopic(orders)
		brokertest.Elapse(time.Hour)
		if ledgers, notes := s.bookies.Ledgers(), s.bookies.Items(backup.DeferredPrefix); len(ledgers)+len(notes) > 0 {
			t.Fatalf("the bookies keep %d ledgers, with %d notes", len(ledgers), len(notes))
		}
		s.objects.SetDelay(0)
		s.do(restoring(s.backups()[0].ID, orders, ""))
		s.want(orders, 0, 200)
	})
}

func TestTheScheduleAndItsRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{}, func(o *brokertest.Options) {
			o.Backup.Interval, o.Backup.Retention = 4*time.Hour, 10*time.Hour
		})
		s.publish(orders, 0, 4)
		brokertest.Elapse(day + 30*time.Minute)
		if all := s.backups(); len(all) != 3 || time.Since(all[2].Time) > time.Hour {
			t.Fatalf("after a day there are %+v", all)
		}
		s.objects.SetFaults(func(operation, key string) storetest.Fault {
			full := operation == "put" && !strings.Contains(key, "/markers/") // those take no room
			return map[bool]storetest.Fault{true: storetest.Refuses}[full]
		})
		brokertest.Elapse(day)
		status, err := s.Backups.Status(t.Context())
		s.must(err)
		if all := s.backups(); len(all) != 1 || all[0].ID != status.Last.ID || !strings.Contains(status.LastError, "403") {
			t.Fatalf("after a day of failures there are %+v, and the status is %+v", all, status)
		}
		s.do(backup.Request{Kind: backup.Verify, Backup: status.Last.ID})
	})
}

func TestVerifyFindsEachDamagedOrMissingObject(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{})
		s.publish(orders, 0, 7)
		verify := backup.Request{Kind: backup.Verify, Backup: s.backUp()}
		s.deleteTopic(orders) // or the bookies would replace them
		for i, key := range slices.Concat(s.objects.Keys(archive.LedgersPrefix), s.objects.Keys("backups/")) {
			data, err := objectstore.ReadAll(t.Context(), s.objects, key)
			s.must(err)
			s.objects.Damage(key)
			if job := s.try(verify); job.Error == "" || !strings.Contains(fmt.Sprint(job.Error, job.Missing), key) {
				t.Errorf("the damage of %s is reported as %q, with %+v", key, job.Error, job.Missing)
			}
			s.must(s.objects.Delete(t.Context(), key))
			if s.try(verify).Error == "" || s.try(restoring(verify.Backup, orders, fmt.Sprint(orders, i))).Error == "" {
				t.Errorf("%s is not missed", key)
			}
			s.must(s.objects.Put(t.Context(), key, data))
			s.do(verify)
		}
	})
}

func TestNothingIsCollectedWhileABackupCannotBeRead(t *testing.T) {
	for words, spoil := range map[string]func(context.Context, *storetest.Store, []string){
		"wrong checksum": func(_ context.Context, objects *storetest.Store, keys []string) { objects.Damage(keys[1]) },
		"a later build": func(ctx context.Context, objects *storetest.Store, keys []string) {
			summary, _ := objectstore.ReadAll(ctx, objects, keys[0])
			_ = objects.Put(ctx, keys[0], bytes.Replace(summary, []byte(`"version": 2`), []byte(`"version": 3`), 1))
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newSite(t, "a", &storetest.Store{})
			s.publish(orders, 0, 4)
			id := s.backUp()
			s.deleteTopic(orders)
			spoil(t.Context(), s.objects, s.objects.Keys("backups/"))
			before := s.objects.Keys("")
			s.refuses(backup.Request{Kind: backup.Prune}, words)
			s.refuses(restoring(id, orders, ""), words)
			if after := s.objects.Keys(""); !slices.Equal(before, after) {
				t.Errorf("the store had %q, and has %q", before, after)
			}
			s.deleteBackup(id)
			s.wantNoObjects(archive.LedgersPrefix)
		})
	}
}

func TestAnOldBackupDoesNotExpireWhenItIsRestored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{})
		s.publish(orders, 0, 7)
		hangUp(s.subscribe(orders, "billing"))
		s.setPolicies(orders, func(p *policy.Policies) {
			p.Retention, p.MessageTTL = &policy.Retention{Minutes: 6 * 60, MB: -1}, new(int32(6*3600))
		})
		id := s.backUp()
		s.crash()
		brokertest.Elapse(30 * day)
		other := newSite(t, "b", s.objects)
		other.do(restoring(id, "", ""))
		brokertest.Elapse(5 * time.Hour)
		other.wantOf(orders, "billing", numbers(0, 7))
		brokertest.Elapse(3 * time.Hour)
		other.wantOf(orders, "billing", nil)
	})
}
