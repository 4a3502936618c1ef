package backup_test

import (
	"fmt"
	"testing"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

func (s *site) lastLedger() ledger.ID {
	s.t.Helper()
	last, err := s.Stores.History.LastLedger(s.t.Context())
	s.must(err)
	return last
}

func TestARestoreOfItsOwnBackupLeavesTheLedgerIDsOfACluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{})
		s.publish(orders, 0, 4)
		s.do(restoring(s.backUp(), orders, scratch))
		s.publish(scratch, 4, 5)
		s.want(scratch, 0, 5)
		if last := s.lastLedger(); last > 20 {
			t.Errorf("the last ledger id is %d", last)
		}
	})
}

// Each cluster uses far more ids than the clock gives it, and its heir is restored from its backup or from the first.
func TestLedgerIDsGrowWithEachRestoreAndStaySmall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "first", &storetest.Store{})
		s.publish(orders, 0, 1)
		first := s.backUp()
		for i := range 40 {
			id := first
			if i%2 == 0 {
				id = s.backUp()
			}
			s.must(s.Stores.History.RaiseLedgerCounter(t.Context(), s.lastLedger()+5_000_000))
			brokertest.Elapse(152 * poll)
			used := s.lastLedger()
			s.crash()
			s = newSite(t, fmt.Sprint("heir", i), s.objects)
			s.do(restoring(id, "", ""))
			if last := s.lastLedger(); last < used || last > ledger.MaxPackedID/4 {
				t.Fatalf("restore %d goes on at %d, after %d", i, last, used)
			}
		}
	})
}

func TestLargeLedgerIDsOfAnOlderBuildDoNotSpread(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const large = 449_631_000_000
		s := newSite(t, "a", &storetest.Store{})
		s.publish(orders, 0, 1)
		small := s.backUp()
		s.must(s.Stores.History.RaiseLedgerCounter(t.Context(), large))
		s.publish(salaries, 0, 1)
		id := s.backUp()
		s.crash()

		healthy := newSite(t, "b", s.objects)
		healthy.do(restoring(small, "", ""))
		healthy.refuses(restoring(id, salaries, ""), "2^35")
		healthy.refuses(adopting("a"), "2^35")
		if last := healthy.lastLedger(); last > ledger.MaxPackedID {
			t.Errorf("the last ledger id is %d", last)
		}
		empty := newSite(t, "c", s.objects)
		empty.do(restoring(id, "", ""))
		empty.publish(salaries, 1, 2)
		empty.want(salaries, 0, 2)
	})
}
