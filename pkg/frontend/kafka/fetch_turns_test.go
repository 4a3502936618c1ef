package kafka

import (
	"slices"
	"testing"
	"time"
)

// laggingConsumer is far behind in twelve partitions, and gets a megabyte of each.
type laggingConsumer struct {
	turns      catchUpQueue
	partitions [12]catchUpTurn
	served     [12]int
	now        time.Time
	minBytes   int
	reading    time.Duration // of each Fetch
	unprepared int           // partitions that were served without having been read ahead
}

func (c *laggingConsumer) those(that func(*catchUpTurn) bool) (found []*catchUpTurn) {
	for i := range c.partitions {
		if that(&c.partitions[i]) {
			found = append(found, &c.partitions[i])
		}
	}
	return found
}

// fetch returns how many partitions the last of n answers has.
func (c *laggingConsumer) fetch(n int, roundTrip, workPerPartition time.Duration) (size int) {
	for range n {
		c.turns.Begin(c.now, c.those((*catchUpTurn).IsBehind), c.minBytes)
		size = 0
		for i := range c.partitions {
			if !c.partitions[i].Waits() {
				if !c.partitions[i].IsNext() {
					c.unprepared++
				}
				c.turns.Served(&c.partitions[i], 1_000_000, true)
				c.served[i]++
				size++
			}
		}
		c.now = c.now.Add(c.reading)
		c.turns.End(c.now, c.those((*catchUpTurn).IsBehind))
		c.now = c.now.Add(roundTrip + time.Duration(size)*workPerPartition)
	}
	return size
}

func TestAnAnswerGrowsWithTheDistanceOfItsConsumer(t *testing.T) {
	for _, want := range []struct {
		roundTrip      time.Duration
		minBytes, size int
	}{
		{0, 1, 2}, {10 * time.Millisecond, 1, 6}, {50 * time.Millisecond, 1, 12}, {72 * time.Hour, 1, 12}, {0, 4_500_000, 5},
	} {
		c := laggingConsumer{minBytes: want.minBytes}
		if size := c.fetch(100, want.roundTrip, time.Millisecond); size != want.size {
			t.Errorf("an answer has %d partitions, want %+v", size, want)
		}
	}
}

func TestAConsumerThatBeganSlowlyGetsShortAnswersLater(t *testing.T) {
	var c laggingConsumer
	if size := c.fetch(20, 0, 50*time.Millisecond); size != 12 {
		t.Errorf("a slow consumer gets %d partitions", size)
	}
	if size := c.fetch(20, 0, 2*time.Millisecond); size != 2 {
		t.Errorf("a fast one gets %d", size)
	}
}

func TestAllPartitionsGetTheSameShare(t *testing.T) {
	for millis := range 25 {
		var c laggingConsumer
		c.fetch(200, time.Duration(millis)*time.Millisecond, 0)
		if slices.Max(c.served[:])-slices.Min(c.served[:]) > 1 {
			t.Errorf("at %d ms the partitions are served %v times", millis, c.served)
		}
	}
}

func TestThePartitionsOfTheNextAnswersAreReadAhead(t *testing.T) {
	for _, want := range []struct {
		roundTrip, reading time.Duration
		ahead              int
	}{
		{0, time.Millisecond, 4}, {0, 30 * time.Millisecond, 12}, {50 * time.Millisecond, time.Millisecond, 12},
	} {
		c := laggingConsumer{reading: want.reading}
		c.fetch(70, want.roundTrip, 0)
		c.unprepared = 0
		c.fetch(50, want.roundTrip, 0)
		if ahead := len(c.those((*catchUpTurn).IsNext)); ahead != want.ahead || c.unprepared > 0 {
			t.Errorf("%d are read ahead, and %d were served unprepared; want %+v", ahead, c.unprepared, want)
		}
	}
}
