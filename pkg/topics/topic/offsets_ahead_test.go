package topic

import (
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/kafkalog/offsetlog"
)

func TestReadingAheadGivesNothingOutdatedAndKeepsItsBudget(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		w.start()
		w.expectAnswers("0 2", timedBatch(1, 2), timedBatch(3))
		budget := &offsetlog.AheadBudget{Bytes: 1}
		after := func(what string, happen func(), offset, wantEnd int64) {
			t.Helper()
			a := w.log.ReadAhead(offsetlog.Position{Offset: 2}, 1, false, budget)
			if a == nil || w.log.ReadAhead(offsetlog.Position{}, 1, false, budget) != nil {
				t.Fatalf("before %s, the budget is not for exactly one read", what)
			}
			happen()
			f, ok := a.Take(offset, false)
			if ok != (wantEnd > 0) || f.End != wantEnd || ok && f.After(len(f.Entries)).Offset != 3 {
				t.Errorf("after %s: %t, %+v", what, ok, f)
			}
			f.Release()
			time.Sleep(2 * time.Second)
			synctest.Wait()
		}
		after("another append", func() { w.expectAnswers("3", timedBatch(4)) }, 2, 4)
		after("a seek", func() {}, 0, 0)
		after("a pause", func() { time.Sleep(2 * time.Second) }, 2, 0)
		after("DeleteRecords", func() { w.log.SetStart(3) }, 2, 0)
	})
}
