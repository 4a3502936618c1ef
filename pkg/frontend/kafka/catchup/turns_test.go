package catchup

import (
	"slices"
	"testing"
	"time"
)

// consumer is far behind in twelve partitions, and gets a megabyte of each.
type consumer struct {
	turns      Turns
	partitions [12]Partition
	served     [12]int
	now        time.Time
	minBytes   int
}

// fetch returns how many partitions the last of n answers has.
func (c *consumer) fetch(n int, roundTrip, workPerPartition time.Duration) (size int) {
	for range n {
		var behind []*Partition
		for i := range c.partitions {
			if c.partitions[i].IsBehind() {
				behind = append(behind, &c.partitions[i])
			}
		}
		c.turns.Begin(c.now, behind, c.minBytes)
		size = 0
		for i := range c.partitions {
			if !c.partitions[i].Waits() {
				c.turns.Served(&c.partitions[i], 1_000_000, true)
				c.served[i]++
				size++
			}
		}
		c.turns.End(c.now)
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
		c := consumer{minBytes: want.minBytes}
		if size := c.fetch(100, want.roundTrip, time.Millisecond); size != want.size {
			t.Errorf("an answer has %d partitions, want %+v", size, want)
		}
	}
}

func TestAConsumerThatBeganSlowlyGetsShortAnswersLater(t *testing.T) {
	var c consumer
	if size := c.fetch(20, 0, 50*time.Millisecond); size != 12 {
		t.Errorf("a slow consumer gets %d partitions", size)
	}
	if size := c.fetch(20, 0, 2*time.Millisecond); size != 2 {
		t.Errorf("a fast one gets %d", size)
	}
}

func TestAllPartitionsGetTheSameShare(t *testing.T) {
	for millis := range 25 {
		var c consumer
		c.fetch(200, time.Duration(millis)*time.Millisecond, 0)
		if slices.Max(c.served[:])-slices.Min(c.served[:]) > 1 {
			t.Errorf("at %d ms the partitions are served %v times", millis, c.served)
		}
	}
}
