package backup_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

var (
	taking    = backup.Request{Kind: backup.Take}
	repairing = backup.Request{Kind: backup.Repair}
)

func verifying(id string) backup.Request { return backup.Request{Kind: backup.Verify, Backup: id} }

func verifiesInBackground(o *brokertest.Options) { o.Backup.VerifyRate = 1 << 20 }

// withVault gives a site a second store for its backups.
func withVault(vault *storetest.Store) func(*brokertest.Options) {
	return func(o *brokertest.Options) {
		o.Tiering.Stores, o.Backup.Store = append(o.Tiering.Stores, tiering.Store{Name: "vault", Store: vault}), "vault"
	}
}

// withEachHarm runs a test once with objects that are damaged, and once with objects that are deleted.
func withEachHarm(t *testing.T, name string, test func(t *testing.T, harm func(store *storetest.Store, key string))) {
	t.Run(name+", damaged", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) { test(t, (*storetest.Store).Damage) })
	})
	t.Run(name+", deleted", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			test(t, func(store *storetest.Store, key string) { _ = store.Delete(t.Context(), key) })
		})
	})
}

// keyOf returns the first object of ledger number n of a topic.
func (s *site) keyOf(topic string, n int) string {
	return s.objects.Keys(archive.SeriesOf(&s.list(topic).Ledgers[n]).Prefix())[0]
}

func (s *site) incomplete(r backup.Request, names ...string) backup.Result {
	s.t.Helper()
	job := s.try(r)
	if got := manifest.NamesOf(job.Missing); job.Cause != "incomplete" || got != strings.Join(names, ", ") || !strings.Contains(job.Error, got) {
		s.t.Fatalf("%s ends with %q, and misses %+v", r.Kind, job.Error, job.Missing)
	}
	return job.Result
}

func (s *site) acceptLosses() {
	s.t.Helper()
	health, err := s.Backups.Health(s.t.Context())
	s.must(err)
	r := backup.Request{Kind: backup.AcceptLoss}
	for _, loss := range health.Losses {
		r.Series = append(r.Series, loss.Series)
	}
	s.do(r)
	s.wantProblem("")
}

func TestTheBookiesReplaceAnObjectOfABackup(t *testing.T) {
	for name, find := range map[string]func(s *site, id string){
		"by verify":          func(s *site, id string) { s.refuses(verifying(id), "have been replaced") },
		"by the next backup": func(s *site, _ string) { s.backUp() },
		"by a repair":        func(s *site, _ string) { s.do(backup.Request{Kind: backup.Repair, All: true}) },
		"in the background":  func(*site, string) { brokertest.Elapse(day + time.Hour) },
	} {
		withEachHarm(t, name, func(t *testing.T, harm func(*storetest.Store, string)) {
			s := newSite(t, "a", &storetest.Store{}, verifiesInBackground)
			s.publish(orders, 0, 4)
			first := s.backUp()
			s.publish(orders, 4, 5)
			second := s.backUp()
			for _, key := range s.objects.Keys(archive.LedgersPrefix) {
				harm(s.objects, key)
			}
			find(s, second)
			s.wantProblem("")
			s.wantRestorable(first, orders, 0, 4)
			s.wantRestorable(second, orders, 0, 5)
		})
	}
}

func TestAnOffloadedObjectIsReplacedFromAnyOtherCopy(t *testing.T) {
	for name, vault := range map[string]bool{"from the second store": true, "from a backup that has read the bookies": false} {
		withEachHarm(t, name, func(t *testing.T, harm func(*storetest.Store, string)) {
			s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce)
			if vault {
				s.changes = append(s.changes, withVault(&storetest.Store{}))
				s.restart()
			}
			s.objects.SetFaults(func(operation, key string) storetest.Fault {
				offloading := operation == "put" && strings.Contains(key, "/o")
				return map[bool]storetest.Fault{true: storetest.Refuses}[offloading && !vault]
			})
			s.publish(orders, 0, 6)
			s.backUp()
			s.objects.SetFaults(nil)
			brokertest.Elapse(3 * check)
			s.backUp()
			harm(s.objects, s.keyOf(orders, 1))
			s.restart()
			reader := s.subscribe(orders, "reader")
			if got, _ := s.receive(reader, 2*time.Minute); !slices.Equal(got, numbers(0, 6)) {
				t.Fatalf("a reader gets %v", got)
			}
			s.must(archive.Verify(t.Context(), s.objects, &s.list(orders).Ledgers[1], func(int64) {}))
		})
	}
}

func TestEverythingElseIsBackedUpAndRestored(t *testing.T) {
	for name, vault := range map[string]bool{"one store": false, "two stores": true} {
		withEachHarm(t, name, func(t *testing.T, harm func(*storetest.Store, string)) {
			changes := []func(*brokertest.Options){offloadsAtOnce, verifiesInBackground}
			if vault {
				changes = append(changes, withVault(&storetest.Store{}))
			}
			s := newSite(t, "a", &storetest.Store{}, changes...)
			s.publish(orders, 0, 9)
			s.publish(salaries, 0, 4)
			brokertest.Elapse(3 * check)
			harm(s.objects, s.keyOf(orders, 1))
			id := s.incomplete(taking, orders).Backup.ID
			s.incomplete(verifying(id), orders)
			brokertest.Elapse(time.Minute)
			s.wantProblem(orders)
			s.do(restoring(id, salaries, salaries+"2"))

			other := newSite(t, "b", s.objects, changes...)
			other.incomplete(restoring(id, "", ""), orders)
			other.wantProblem(orders)
			other.want(salaries, 0, 4)
			for _, each := range []*site{s, other} {
				each.restart()
				waiting := each.subscribe(orders, "waiting")
				if got, _ := each.receive(waiting, time.Minute); !slices.Equal(got, numbers(0, 3)) {
					t.Fatalf("before the loss is accepted, a subscription gets %v", got)
				}
				hangUp(waiting)
				each.acceptLosses()
				each.wantOf(orders, "waiting", slices.Concat(numbers(0, 3), numbers(6, 9)))
				each.do(verifying(each.backUp()))
			}
			s.deleteBackup(id)
			if health, _ := s.Backups.Health(t.Context()); len(health.Losses)+len(health.Warnings) > 0 {
				t.Errorf("without that backup there are still %+v", health)
			}
		})
	}
}

func TestAnObjectThatIsPutBackEndsItsLoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := offloaded(t)
		key := s.keyOf(orders, 0)
		s.objects.Damage(key)
		s.incomplete(backup.Request{Kind: backup.Repair, All: true}, orders)
		id := s.incomplete(taking, orders).Backup.ID
		s.objects.Damage(key) // the same bit again
		s.do(backup.Request{Kind: backup.AcceptLoss, Series: []string{s.list(orders).Ledgers[0].Copy.Series}})
		s.wantProblem("")
		s.want(orders, 0, 6)
		s.wantRestorable(id, orders, 0, 6)
	})
}

func TestNoLossIsAcceptedWhileACopyMayExist(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		vault := &storetest.Store{}
		s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce, withVault(vault))
		s.publish(orders, 0, 6)
		brokertest.Elapse(3 * check)
		s.backUp()
		s.must(s.objects.Delete(t.Context(), s.keyOf(orders, 0)))
		vault.Always(storetest.Refuses)
		s.refuses(backup.Request{Kind: backup.AcceptLoss, Series: []string{s.list(orders).Ledgers[0].Copy.Series}}, "nothing was dropped")
		vault.SetFaults(nil)
		s.do(repairing)
		s.want(orders, 0, 6)
	})
}

// Whichever ledger is lost, the other records keep their offsets, every position leads to the next of them, and no offset is used again.
func TestKafkasConsumersGoOnBehindAnAcceptedLoss(t *testing.T) {
	for lost := range 3 {
		for _, restored := range []bool{false, true} {
			t.Run(fmt.Sprint("ledger ", lost, " restored ", restored), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					s := newKafkaSite(t, "a", &storetest.Store{})
					s.changes = append(s.changes, offloadsAtOnce)
					s.restart()
					s.createOrders()
					for n := range 9 {
						s.produce(n, n+1)
						brokertest.Elapse(time.Millisecond)
					}
					s.commit("group", 4)
					brokertest.Elapse(3 * check)
					id := s.backUp()
					s.must(s.objects.Delete(t.Context(), s.keyOf(firstOfOrders, lost)))
					if restored {
						s.crash()
						s = newKafkaSite(t, "b", s.objects)
						s.incomplete(restoring(id, "", ""), firstOfOrders)
					}
					s.incomplete(repairing, firstOfOrders)
					s.acceptLosses()
					if next := s.produce(9, 10)[0]; next < 9 {
						t.Fatalf("a new record gets the offset %d", next)
					}
					for from := max(0, int(s.offsetAt(earliest))); from <= 9; from++ {
						want := slices.Concat(numbers(from, 3*lost), numbers(max(from, 3*lost+3), 10))
						s.wantFrom([]int64{int64(from)}, want)
					}
				})
			})
		}
	}
}

func TestALostLogOfGroupsIsNamedAndCanBeGivenUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newKafkaSite(t, "a", &storetest.Store{})
		s.createOrders()
		s.produce(0, 2)
		s.commit("group", 1)
		id := s.backUp()
		s.crash()
		summary, err := manifest.Find(t.Context(), s.objects, id, "")
		s.must(err)
		m, err := manifest.Read(t.Context(), s.objects, summary)
		s.must(err)
		var name string
		for key, list := range m.Lists {
			if strings.HasPrefix(key, metadata.GroupLogsPrefix) && len(list.Ledgers) > 0 {
				name = s.State.Describe(key)
				s.must(s.objects.Delete(t.Context(), s.objects.Keys(archive.SeriesOf(&list.Ledgers[0]).Prefix())...))
			}
		}
		s = newKafkaSite(t, "b", s.objects)
		s.incomplete(restoring(id, "", ""), name)
		s.acceptLosses()
		brokertest.Elapse(2 * time.Minute)
		s.commit("group", 2)
		s.wantFrom([]int64{0}, numbers(0, 2))
	})
}

func TestTheBackgroundVerificationKeepsItsRateAcrossRestarts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const ledgers, each = 20, time.Minute
		s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce)
		s.publish(orders, 0, 3*ledgers)
		brokertest.Elapse(3 * check)
		var reads []time.Time
		s.objects.SetFaults(func(operation, key string) storetest.Fault {
			if operation == "get" && strings.HasPrefix(key, archive.LedgersPrefix) {
				reads = append(reads, time.Now())
			}
			return storetest.Works
		})
		s.changes = append(s.changes, func(o *brokertest.Options) { o.Backup.VerifyRate = 64 << 10 / int64(each.Seconds()) })
		for range 5 {
			s.restart()
			brokertest.Elapse(9 * each)
		}
		s.objects.SetFaults(nil)
		if n := len(reads); n < ledgers || n > ledgers+10 || reads[n-1].Sub(reads[0]) < (ledgers-1)*each {
			t.Errorf("it reads at %v", reads)
		}
		if s.Backups.KnownStatus().Verified.IsZero() {
			t.Error("the round has not ended")
		}
	})
}

func TestAStoreThatDoesNotWorkIsAProblem(t *testing.T) {
	for _, fault := range []storetest.Fault{storetest.Refuses, storetest.Hangs} {
		for _, used := range []bool{false, true} {
			bubble.Test(t, func(t *testing.T) {
				s := newSite(t, "a", &storetest.Store{})
				if used {
					s.backUp()
				}
				s.objects.Always(fault)
				s.wantProblem(`"memory" does not work`)
				s.objects.SetFaults(nil)
				s.wantProblem("")
				s.objects.Always(fault)
				brokertest.Elapse(40 * poll)
				if problems, _ := s.Backups.Findings(t.Context(), false); len(problems) != 1 {
					t.Errorf("without being asked, the broker knows of %q", problems)
				}
			})
		}
	}
}

func TestADamagedManifestIsNamedUntilItsBackupIsDeleted(t *testing.T) {
	withEachHarm(t, "manifest", func(t *testing.T, harm func(*storetest.Store, string)) {
		s := offloaded(t)
		id := s.backUp()
		s.backUp()
		harm(s.objects, "backups/a/"+id+".manifest")
		brokertest.Elapse(70 * time.Minute)
		_, warnings := s.Backups.Findings(t.Context(), true)
		if !strings.Contains(strings.Join(warnings, "\n"), "geminga backup delete "+id) {
			t.Errorf("the warnings are %q", warnings)
		}
		if listed := s.backups(); len(listed[0].Warnings) != 1 || len(listed[1].Warnings) != 0 {
			t.Errorf("the backups are listed as %+v", listed)
		}
		s.refuses(backup.Request{Kind: backup.Repair}, id)
		s.deleteBackup(id)
		if _, warnings := s.Backups.Findings(t.Context(), true); len(warnings) > 0 {
			t.Errorf("after the deletion the warnings are %q", warnings)
		}
	})
}
