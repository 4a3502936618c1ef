package backup_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/backups/backup"
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
	"geminga/pkg/topics/topic"
)

func withGap(r backup.Request, gap int64) backup.Request {
	r.OffsetGap = &gap
	return r
}

func notesOf(r backup.Result) string { return strings.Join(r.Restored.Notes, "\n") }

func onOrders(t *testing.T, name string, test func(s *kafkaSite)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // until what a crash has left waiting gives up
			s := newKafkaSite(t, "source", &storetest.Store{})
			s.createOrders()
			test(s)
		})
	})
}

// another restores a backup in a new cluster.
func (s *kafkaSite) another(r backup.Request) (_ *kafkaSite, notes string) {
	s.t.Helper()
	brokertest.Elapse(time.Second)
	other := newKafkaSite(s.t, fmt.Sprint("site-", time.Now().UnixMilli()), s.objects)
	return other, notesOf(other.do(r))
}

// readAsSpark advances by at most maxOffsetsPerTrigger offsets in each batch, whether they have records or not. It returns what
// it has read when it has reached the end, or after 100 batches.
func (s *kafkaSite) readAsSpark(position, maxOffsetsPerTrigger int64) (values []string) {
	s.t.Helper()
	end := s.offsetAt(latest)
	for batch := 0; batch < 100 && position < end; batch++ {
		until := min(position+maxOffsetsPerTrigger, end)
		rest, later := s.consume(position, 1), s.consume(until, 1)
		values, position = append(values, rest[:len(rest)-len(later)]...), until
	}
	return values
}

func TestSparkGetsThroughAChosenGap(t *testing.T) {
	for _, only := range []string{"", orders} {
		onOrders(t, only, func(s *kafkaSite) {
			s.produce(0, 4)
			id := s.backUp()
			lost := s.produce(4, 7)

			large, notes := s.another(restoring(id, only, ""))
			large.produce(10, 13)
			if got := large.readAsSpark(7, 1000); len(got) > 0 || !strings.Contains(notes, "maxOffsetsPerTrigger") ||
				!strings.Contains(notes, "--offset-gap") {
				s.t.Errorf("with the large gap Spark reads %q, and the notes are %q", got, notes)
			}

			small, notes := s.another(withGap(restoring(id, only, ""), 50))
			if first := small.produce(10, 13)[0]; first != 54 || strings.Contains(notes, "gap") {
				s.t.Errorf("the first new record has the offset %d, and the notes are %q", first, notes)
			}
			for from, want := range map[int64][]string{0: append(numbers(0, 4), numbers(10, 13)...), 7: numbers(10, 13)} {
				if got := small.readAsSpark(from, 2); !slices.Equal(got, want) {
					s.t.Errorf("from %d Spark reads %q", from, got)
				}
			}
			small.wantFrom(lost, numbers(10, 13))
		})
	}
}

func TestNewRecordsBeginTheChosenGapAfterTheBackup(t *testing.T) {
	fill := func(s *kafkaSite) { s.produce(0, 4) }
	for name, c := range map[string]struct {
		before, between func(*kafkaSite)
		end             int64
	}{
		"at once":                 {fill, steps(), 4},
		"a partition never used":  {steps(), steps(), 0},
		"Pulsar's messages":       {func(s *kafkaSite) { s.publish(firstOfOrders, 0, 4) }, steps(), 4},
		"all had expired":         {steps(fill, (*kafkaSite).expire), steps(), 4},
		"a crash before opening":  {fill, (*kafkaSite).restart, 4},
		"all expires, then crash": {fill, steps((*kafkaSite).expire, (*kafkaSite).restart), 4},
	} {
		for _, gap := range []int{0, 3} {
			onOrders(t, fmt.Sprint(name, "/", gap), func(s *kafkaSite) {
				c.before(s)
				id := s.backUp()
				lost := append(s.produce(4, 4+gap), c.end)
				s, _ = s.another(withGap(restoring(id, "", ""), int64(gap)))
				c.between(s)
				s.wantFrom(lost, nil)
				s.restart() // the gap is left only once
				if first := s.produce(10, 12)[0]; first != c.end+int64(gap) {
					s.t.Errorf("the first new record has the offset %d", first)
				}
				s.wantFrom(lost, numbers(10, 12))
			})
		}
	}
}

// A backup may catch a partition that nobody has opened since its restore. Its lost records then follow that restore's gap.
func TestAChosenGapFollowsOneThatIsStillOwed(t *testing.T) {
	for name, first := range map[string]*int64{"large": nil, "chosen": new(int64(20))} {
		onOrders(t, name, func(s *kafkaSite) {
			s.produce(0, 4)
			r := restoring(s.backUp(), "", "")
			r.OffsetGap = first
			s, _ = s.another(r)
			id := s.backUp()
			if s.list(firstOfOrders).ResumeAt == 0 {
				s.t.Fatal("the partition has been opened")
			}
			lost := s.produce(4, 7)
			chosen, _ := s.another(withGap(restoring(id, "", ""), 3))
			if got := chosen.produce(10, 11)[0]; got != slices.Max(lost) {
				s.t.Errorf("after the lost offsets %d comes %d", lost, got)
			}
			if got := s.restoreWhole(id).produce(10, 11)[0]; got < time.Now().Add(-time.Minute).UnixMicro() {
				s.t.Errorf("a restore without the option goes on at %d", got)
			}
		})
	}
}

func TestAnOlderBuildLeavesTheLargeGap(t *testing.T) {
	onOrders(t, "list", func(s *kafkaSite) {
		s.produce(0, 4)
		s, _ = s.another(withGap(restoring(s.backUp(), "", ""), 0))
		key := topic.Key(s.name(firstOfOrders))
		item, err := s.Metadata.Get(s.t.Context(), key)
		var list map[string]json.RawMessage
		s.must(errors.Join(err, json.Unmarshal(item.Value, &list)))
		delete(list, "chosenGap")
		value, err := json.Marshal(list)
		s.must(err)
		s.bookies.Transact(metadata.Txn{}.Then(metadata.Put(key, value)))
		if got := s.produce(10, 11)[0]; got < time.Now().Add(-time.Minute).UnixMicro() {
			s.t.Errorf("without the field that it does not know, it goes on at %d", got)
		}
	})
}

func TestTheGapOfARepeatedRestore(t *testing.T) {
	onOrders(t, "part", func(s *kafkaSite) {
		s.produce(0, 4)
		id := s.backUp()
		large, small := restoring(id, orders, orders+"-large"), restoring(id, orders, orders+"-small")
		s.do(large)
		s.refuses(withGap(large, 5), "another gap in offsets than 5")
		s.do(withGap(small, 5))
		s.publish(orders+"-small-partition-0", 0, 1)
		s.do(withGap(small, 5))
		s.refuses(withGap(small, 0), "another gap in offsets than 0")
		small.SkipExisting = true
		if notes := notesOf(s.do(withGap(small, 0))); !strings.Contains(notes, "another gap") {
			s.t.Errorf("the notes are %q", notes)
		}
		for _, gap := range []int64{-1, kafkaoffset.MaxGapChoice + 1} {
			if _, err := s.Backups.Start(s.t.Context(), withGap(small, gap)); err == nil || !strings.Contains(err.Error(), "between 0 and") {
				s.t.Errorf("a gap of %d gives %v", gap, err)
			}
		}
	})
}

func TestAChosenGapAndATopicWithoutOffsets(t *testing.T) {
	onOrders(t, "its messages keep the large gap", func(s *kafkaSite) {
		s.off = true
		s.restart()
		s.publish(firstOfOrders, 0, 4)
		id := s.backUp()
		s.off = false
		s.restart()
		lost := s.produce(20, 23)
		s, notes := s.another(withGap(restoring(id, "", ""), 3))
		s.produce(4, 6)
		s.wantFrom(lost, numbers(0, 6))
		if !strings.Contains(notes, "--offset-gap does not apply") {
			s.t.Errorf("the notes are %q", notes)
		}
	})
	for _, gap := range []int{0, 3} {
		onOrders(t, fmt.Sprint("an empty one is numbered after ", gap), func(s *kafkaSite) {
			id := s.backUp()
			lost := append(s.produce(20, 20+gap), 0)
			s.deleteOrders()
			s.off = true
			s.restart()
			s.do(withGap(restoring(id, orders, ""), int64(gap)))
			s.publish(firstOfOrders, 0, 4)
			s.off = false
			s.restart()
			s.produce(4, 5)
			s.restart()
			if got := s.produce(5, 6)[0]; got != int64(gap+5) {
				s.t.Errorf("the sixth message has the offset %d", got)
			}
			s.wantFrom(lost, numbers(0, 6))
		})
	}
}

func TestATopicThatIsRestoredWithoutAGapIsNotDeletedAsInactive(t *testing.T) {
	onOrders(t, "open", func(s *kafkaSite) {
		s.publish(firstOfOrders, 0, 2)
		s, _ = s.another(withGap(restoring(s.backUp(), "", ""), 0))
		s.changes = append(s.changes, deletesInactiveTopics)
		s.restart()
		hangUp(s.subscribe(firstOfOrders, "reader"))
		brokertest.Elapse(3 * time.Hour)
		if s.list(firstOfOrders) == nil {
			s.t.Error("the partition is deleted")
		}
	})
}
