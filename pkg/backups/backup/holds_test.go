package backup_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

const (
	dropped = orders + "-dropped"
	holdsOf = "holds/source/holder/"
)

var pruning = backup.Request{Kind: backup.Prune}

// holding returns a source whose objects only the hold of another cluster keeps. That one needs half of them no more.
func holding(t *testing.T) (source, holder *site) {
	source = newSite(t, "source", &storetest.Store{})
	source.publish(orders, 0, 2)
	source.publish(dropped, 0, 2)
	id := source.backUp()
	holder = newSite(t, "holder", source.objects)
	holder.do(restoring(id, "", ""))
	source.deleteTopic(orders)
	source.deleteTopic(dropped)
	source.deleteBackup(id)
	holder.deleteTopic(dropped)
	return source, holder
}

// wantExactHold expects that one collection of each leaves the objects of orders, and nothing else.
func wantExactHold(source, holder *site) {
	source.t.Helper()
	source.try(pruning) // whatever the holds are like now, it must take nothing that is needed
	holder.collect()
	source.collect()
	if holds := source.objects.Keys(holdsOf); len(holds) != 1 {
		source.t.Errorf("the holds are %q", holds)
	}
	want := source.objects.Keys(archive.SeriesOf(&holder.list(orders).Ledgers[0]).Prefix())
	if got := source.objects.Keys(archive.ClusterPrefix("source")); !slices.Equal(got, want) {
		source.t.Errorf("the source has %q, want %q", got, want)
	}
	holder.restart()
	holder.want(orders, 0, 2)
}

// failOnHolds gives each operation its fault, if it is on a hold.
func (s *site) failOnHolds(faults map[string]storetest.Fault) {
	s.objects.SetFaults(func(operation, key string) storetest.Fault {
		if strings.Contains(key, "holds/") {
			return faults[operation]
		}
		return storetest.Works
	})
}

func TestHoldsDoNotPileUpAndAreMendedAfterAnyFaults(t *testing.T) {
	const works, refuses, loses, wrong = storetest.Works, storetest.Refuses, storetest.LosesAnswer, storetest.WrongBytes
	for _, put := range []storetest.Fault{works, refuses, loses, wrong, storetest.Forgets} {
		for _, get := range []storetest.Fault{works, refuses, wrong} {
			for _, del := range []storetest.Fault{works, refuses, loses} {
				t.Run(fmt.Sprint("put ", put, " get ", get, " delete ", del), func(t *testing.T) {
					bubble.Test(t, func(t *testing.T) {
						source, holder := holding(t)
						holder.failOnHolds(map[string]storetest.Fault{"put": put, "get": get, "delete": del})
						for range 4 {
							holder.try(pruning)
							source.try(pruning)
						}
						if holds := source.objects.Keys(holdsOf); len(holds) > 2 {
							t.Errorf("there are %d holds", len(holds))
						}
						source.objects.SetFaults(nil)
						wantExactHold(source, holder)
					})
				})
			}
		}
	}
}

func TestTheMendingOfAHoldFailsAtEveryRequest(t *testing.T) {
	atEveryRequest(t, 8, func(t *testing.T, n int, m mishap) bool {
		source, holder := holding(t)
		source.objects.Damage(source.objects.Keys(holdsOf)[0])
		happened := holder.at(n, m)
		_, err := holder.Backups.Start(t.Context(), pruning)
		holder.must(err)
		source.crash() // its requests must not count
		brokertest.Elapse(check)
		did := happened()
		source.start()
		holder.restart()
		wantExactHold(source, holder)
		return did
	})
}

func TestADamagedHoldKeepsAllOfItsSourceAndNothingOfItsHolder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, holder := holding(t)
		before := source.objects.Keys(archive.ClusterPrefix("source"))
		source.objects.Damage(source.objects.Keys(holdsOf)[0])
		source.refuses(pruning, "geminga backup release holder")
		if after := source.objects.Keys(archive.ClusterPrefix("source")); !slices.Equal(before, after) {
			t.Fatalf("the source had %q, and has %q", before, after)
		}
		holder.publish(dropped, 0, 2)
		id := holder.backUp()
		holder.failOnHolds(map[string]storetest.Fault{"put": storetest.Refuses})
		holder.refuses(backup.Request{Kind: backup.Prune, Backup: id}, "AccessDenied")
		holder.wantNoObjects(archive.ClusterPrefix("holder"))
		holder.objects.SetFaults(nil)

		holder.crash()
		source.do(backup.Request{Kind: backup.Release, Holder: "holder"})
		source.wantNoObjects(archive.LedgersPrefix)
	})
}

func TestAMendedHoldKeepsWhatOnlyABackupNeeds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, holder := holding(t)
		id := holder.backUp()
		holder.deleteTopic(orders)
		source.objects.Damage(source.objects.Keys(holdsOf)[0])
		holder.collect()
		source.collect()
		holder.do(restoring(id, orders, ""))
		wantExactHold(source, holder)
	})
}

func TestADeletionOfAHoldThatComesLateDoesNoHarm(t *testing.T) {
	for _, put := range []storetest.Fault{storetest.Works, storetest.LosesAnswer} {
		bubble.Test(t, func(t *testing.T) {
			source, holder := holding(t)
			var late []string
			source.objects.SetFaults(func(operation, key string) storetest.Fault {
				switch {
				case !strings.HasPrefix(key, holdsOf):
				case operation == "delete":
					late = append(late, strings.Fields(key)...)
					return storetest.Refuses
				case operation == "put":
					return put
				}
				return storetest.Works
			})
			holder.try(pruning)
			source.objects.SetFaults(nil)
			holder.collect()
			source.must(source.objects.Delete(t.Context(), late...))
			wantExactHold(source, holder)
		})
	}
}

func TestTheHoldsOfARunningClusterAreNotReleased(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, holder := holding(t)
		source.refuses(backup.Request{Kind: backup.Release, Holder: "holder"}, "still running")
		source.collect()
		holder.wantProblem("")
		holder.want(orders, 0, 2)
	})
}
