package backup_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

const (
	salaries = "persistent://public/default/salaries"
	scratch  = "persistent://public/default/scratch"
	forked   = "history has forked"
)

var (
	takingOver = backup.Request{Kind: backup.TakeOver}
	separating = backup.Request{Kind: backup.Separate}
)

// wantProblem expects one problem with some words, or with none that there is none.
func (s *site) wantProblem(words string) {
	s.t.Helper()
	problems, _ := s.Backups.Findings(s.t.Context(), true)
	if len(problems) != min(1, len(words)) || words != "" && !strings.Contains(problems[0], words) {
		s.t.Fatalf("the problems are %q, want %q", problems, words)
	}
}

func (s *site) started() *site {
	s.start()
	return s
}

func (s *site) wantRestorable(id, topic string, from, to int) {
	s.t.Helper()
	other := newSite(s.t, "of-"+id+time.Now().Format("150405"), s.objects)
	defer other.crash()
	other.do(backup.Request{Kind: backup.Verify, Backup: id})
	other.do(restoring(id, "", ""))
	other.want(topic, from, to)
}

func TestEachBackupAfterARollbackHasItsOwnMessages(t *testing.T) {
	for name, before := range map[string]func(*site){
		"the store was unused":   func(*site) {},
		"after a backup":         func(s *site) { s.backUp() },
		"a ledger is half there": func(s *site) { s.publish(scratch, 0, 1); s.backUp() },
	} {
		for _, decided := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					s := newSite(t, "a", &storetest.Store{})
					before(s)
					rolledBack := s.snapshot()
					s.publish(salaries, 100, 102)
					s.publish(scratch, 1, 2)
					lost := s.backUp()
					s.crash()

					s = rolledBack.started()
					brokertest.Elapse(2 * poll)
					s.wantProblem(forked)
					if decided {
						s.do(takingOver)
						s.wantProblem("")
					}
					s.publish(orders, 0, 3)
					s.wantRestorable(s.backUp(), orders, 0, 3)
					s.wantRestorable(lost, salaries, 100, 102)
					if listing, _ := s.Backups.List(t.Context(), ""); !slices.Equal(listing.OtherHistory, []string{lost}) {
						t.Errorf("the backups of the other history are %q", listing.OtherHistory)
					}
				})
			})
		}
	}
}

// A restored ledger of the other history has the id of one on the bookies.
func TestABackupDoesNotTakeARestoredLedgerForOneOfTheBookies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{})
		rolledBack := s.snapshot()
		s.publish(salaries, 100, 103)
		lost := s.backUp()
		s.crash()
		s = rolledBack.started()
		s.publish(orders, 0, 2)
		s.do(restoring(lost, salaries, ""))
		s.backUp()
		s.publish(orders, 2, 3)
		s.wantRestorable(s.backUp(), orders, 0, 3)
	})
}

// offloaded returns a cluster whose messages are only in the store.
func offloaded(t *testing.T) *site {
	s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce)
	s.publish(orders, 0, 6)
	brokertest.Elapse(3 * check)
	s.wantOffloaded(orders)
	return s
}

func TestACloneDeletesNothingOfItsOriginal(t *testing.T) {
	for name, start := range map[string]func(original, clone *site){
		"the original offloads": func(original, clone *site) {
			original.publish(salaries, 0, 3)
			brokertest.Elapse(3 * check)
			clone.start()
		},
		"the original is idle": func(_, clone *site) { clone.start() },
		"the original has run, and is stopped": func(original, clone *site) {
			original.restart()
			brokertest.Elapse(2 * poll)
			original.crash()
			clone.start()
		},
		"the original is stopped, and its files are copied": func(original, clone *site) {
			original.crash()
			clone.newDirectory()
			clone.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				original := offloaded(t)
				id := original.backUp()
				clone := original.snapshot()
				start(original, clone)
				before := slices.Concat(original.objects.Keys(archive.LedgersPrefix), original.objects.Keys("backups/"))
				clone.publish(scratch, 0, 1)
				clone.deleteTopic(scratch)
				clone.deleteTopic(orders)
				clone.refuses(backup.Request{Kind: backup.Prune, Backup: id}, forked)
				clone.refuses(pruning, forked)
				clone.wantProblem(forked)
				brokertest.Elapse(3 * time.Hour)
				if after := slices.Concat(clone.objects.Keys(archive.LedgersPrefix), clone.objects.Keys("backups/")); !slices.Equal(before, after) {
					t.Fatalf("the store had %q, and has %q", before, after)
				}
				original.restart()
				original.want(orders, 0, 6)
				original.wantProblem(forked)
				clone.refuses(takingOver, "still running")
				clone.refuses(pruning, forked)
			})
		})
	}
}

func TestBothHistoriesGoOnAfterASeparation(t *testing.T) {
	atEveryRequest(t, 8, func(t *testing.T, n int, m mishap) bool {
		original := offloaded(t)
		id := original.backUp()
		clone := original.snapshot().started()
		original.crash() // its requests must not count
		brokertest.Elapse(2 * time.Minute)
		happened := clone.at(n, m)
		_, err := clone.Backups.Start(t.Context(), backup.Request{Kind: backup.Separate, Force: true})
		clone.must(err)
		brokertest.Elapse(check)
		did := happened()
		clone.restart()
		original.start()
		brokertest.Elapse(2 * poll)
		if job := clone.try(separating); job.Error != "" && job.Cause != "invalid" {
			t.Fatal(job.Error)
		}
		clone.refuses(separating, "knows of no other copy")
		original.wantProblem("")

		original.deleteTopic(orders)
		original.deleteBackup(id)
		clone.want(orders, 0, 6)
		clone.deleteTopic(orders)
		clone.do(backup.Request{Kind: backup.Verify, Backup: id})
		clone.deleteBackup(id)
		original.collect()
		original.wantNoObjects(archive.LedgersPrefix)
		if format := string(clone.bookies.Item(metadata.ClusterKey).Value); !strings.Contains(format, `"format":3`) {
			t.Errorf("older builds can open the clone: %s", format)
		}
		return did
	})
}

// An older build writes no markers, but its ledger ids show that it is ahead.
func TestObjectsOfUnknownLedgersAreASignOfAFork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := offloaded(t)
		const key = "ledgers/a/500/oabcdefghijklmno/0-1"
		s.must(s.objects.Put(t.Context(), key, []byte("of the other history")))
		s.refuses(pruning, forked)
		s.must(s.Stores.History.RaiseLedgerCounter(t.Context(), 600))
		s.refuses(pruning, forked)
		s.do(takingOver)
		s.collect()
		s.wantNoObjects(key)
	})
}

func TestRestartsAndFailuresAreNoFork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := offloaded(t)
		for _, fault := range []storetest.Fault{storetest.LosesAnswer, storetest.Forgets, storetest.Refuses, storetest.Hangs} {
			s.objects.SetFaults(func(operation, _ string) storetest.Fault {
				return map[string]storetest.Fault{"put": fault, "delete": fault}[operation]
			})
			s.restart()
			brokertest.Elapse(12 * time.Hour)
			s.objects.SetFaults(nil)
			brokertest.Elapse(time.Hour)
			s.collect()
			s.wantProblem("")
		}
		markers, remembered := s.objects.Keys("clusters/a/markers/"), s.bookies.Item(metadata.BackupPrefix+"markers").Value
		if len(markers) != 1 || len(remembered) > 8<<10 {
			t.Errorf("there are the markers %q, and %d bytes of their names", markers, len(remembered))
		}
	})
}

func adopting(cluster string) backup.Request {
	return backup.Request{Kind: backup.Adopt, Cluster: cluster}
}

func TestAnAdoptedClusterLeavesNothingBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		first := offloaded(t)
		second := newSite(t, "b", first.objects)
		second.do(restoring(first.backUp(), "", ""))
		second.refuses(adopting("a"), "still running")
		first.wantProblem("")
		first.crash()
		second.refuses(adopting("typo"), "no store has objects")
		second.refuses(adopting("b"), "that is this cluster")
		second.do(adopting("a"))
		second.do(adopting("a"))

		retains := func(o *brokertest.Options) { o.Backup.Retention = day }
		third := newSite(t, "c", first.objects, retains)
		third.do(restoring(second.backUp(), "", ""))
		second.crash()
		third.do(adopting("b"))
		brokertest.Elapse(2 * day)
		third.want(orders, 0, 6)
		third.deleteTopic(orders)
		third.backUp()
		third.collect()
		for _, prefix := range []string{archive.LedgersPrefix, "holds/", "backups/a/", "backups/b/"} {
			third.wantNoObjects(prefix)
		}
	})
}

func TestAnAdoptedClusterComesBack(t *testing.T) {
	for name, settle := range map[string]func(source, heir *site){
		"it takes over":          func(source, _ *site) { source.do(takingOver) },
		"the adoption is undone": func(_, heir *site) { heir.do(backup.Request{Kind: backup.Disown, Cluster: "a"}) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				source := offloaded(t)
				id := source.backUp()
				heir := newSite(t, "b", source.objects)
				heir.do(restoring(id, "", ""))
				source.crash()
				heir.do(adopting("a"))
				source.start()
				brokertest.Elapse(2 * poll)
				source.wantProblem("has adopted")
				heir.refuses(pruning, "has run again")
				settle(source, heir)
				source.wantProblem("")
				heir.collect()
				source.deleteTopic(orders)
				source.deleteBackup(id)
				heir.want(orders, 0, 6)
			})
		})
	}
}

// To ask whether a cluster runs, another deletes its markers. Those of its stopped clone must not be lost by that.
func TestARefusedDecisionKeepsTheSignsOfAStoppedClone(t *testing.T) {
	for _, r := range []backup.Request{adopting("a"), {Kind: backup.Release, Holder: "a"}} {
		t.Run(string(r.Kind), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				other := newSite(t, "b", &storetest.Store{})
				other.publish(orders, 0, 2)
				original := newSite(t, "a", other.objects)
				original.do(restoring(other.backUp(), "", ""))
				clone := original.snapshot().started()
				brokertest.Elapse(2 * time.Minute)
				clone.crash()
				other.refuses(r, "still running")
				original.wantProblem("has forked")
			})
		})
	}
}

// Both histories have given the same ledger id to their first topic.
func TestARepairTakesNoLedgerOfAnotherHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{})
		rolledBack := s.snapshot()
		s.publish(salaries, 100, 102)
		lost := s.backUp()
		keys := s.objects.Keys(archive.LedgersPrefix)
		s.crash()

		s = rolledBack.started()
		brokertest.Elapse(2 * poll)
		s.publish(orders, 0, 3)
		s.do(takingOver)
		s.backUp()
		if reused := fmt.Sprintf("/%d/", s.list(orders).Ledgers[0].ID); !strings.Contains(keys[0], reused) {
			t.Fatalf("the other history has %q, and this one the ledger %s", keys, reused)
		}
		for _, key := range keys {
			s.must(s.objects.Delete(t.Context(), key))
		}
		s.try(backup.Request{Kind: backup.Repair, All: true})
		if job := s.try(verifying(lost)); job.Error == "" {
			t.Error("the backup counts as whole, although the only copy of its messages is gone")
		}
		for _, key := range keys {
			if len(s.objects.Keys(key)) > 0 {
				t.Errorf("%s was written again from another topic's ledger", key)
			}
		}
	})
}

func TestACloneHoldsItsObjectsAsSoonAsItHasSeparated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		original := offloaded(t)
		clone := original.snapshot().started()
		brokertest.Elapse(2 * poll)
		clone.do(separating)
		clone.crash()

		brokertest.Elapse(2 * poll)
		original.deleteTopic(orders)
		original.collect()
		clone.start()
		clone.want(orders, 0, 6)
	})
}

func TestNoSeriesIsExtendedDuringAFork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		original := newSite(t, "a", &storetest.Store{})
		original.publish(orders, 0, 1)
		original.backUp()
		series := path.Dir(original.objects.Keys(archive.LedgersPrefix)[0]) + "/"
		original.publish(orders, 1, 2)
		clone := original.snapshot().started()
		brokertest.Elapse(2 * poll)
		clone.wantProblem(forked)

		id := clone.backUp()
		if keys := clone.objects.Keys(series); len(keys) != 1 {
			t.Errorf("the series that both histories share has the objects %q", keys)
		}
		clone.wantRestorable(id, orders, 0, 2)
	})
}
