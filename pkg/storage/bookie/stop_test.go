package bookie

import (
	"context"
	"strings"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
)

// requestStops tells bookies to stop, all at once. The channel delivers each when it may.
func (c *cluster) requestStops(ids ...string) <-chan string {
	free := make(chan string, len(ids))
	for _, id := range ids {
		b := c.nodes[id].Bookie
		go func() {
			if b.AwaitSafeStop(c.t.Context()) == nil {
				free <- id
			}
		}()
	}
	return free
}

func (c *cluster) nextToStop(free <-chan string) (id string) {
	c.t.Helper()
	select {
	case id = <-free:
	case <-time.After(storagetest.Patience):
		c.t.Fatal("no bookie may stop")
	}
	return id
}

func (c *cluster) warns(id, words string) {
	c.t.Helper()
	c.eventually(id+" warns of "+words, func() bool { return strings.Contains(strings.Join(c.nodes[id].Warnings(), "\n"), words) })
}

func TestBookiesStopInTurn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		for range 3 {
			free := c.requestStops("a", "b")
			first := c.nextToStop(free)
			second := strings.Trim("ab", first)
			c.warns(second, "are well: "+first)
			c.stop(first)
			c.leader(1)
			if len(free) > 0 {
				t.Fatalf("%s may stop while %s is down", second, first)
			}
			c.startReady(first)
			c.restartFresh(c.nextToStop(free))
		}
	})
}

func TestAWholeClusterStops(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		free := c.requestStops("a", "b", "c")
		for range 3 {
			c.stop(c.nextToStop(free))
		}
	})
}

func TestVacateLastsUntilTheNextStart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		ctx, cancel := context.WithTimeout(t.Context(), 3*storagetest.Patience)
		defer cancel()
		vacated, leaving := make(chan error, 1), c.nodes["c"].Bookie
		go func() { vacated <- leaving.Vacate(ctx, func(context.Context) bool { return true }) }()
		c.warns("c", "have yet to take over")
		c.join("d")
		if err := <-vacated; err != nil {
			t.Fatal(err)
		}
		s, err := readSurvey(ctx, leaving.client)
		if err != nil || len(s.Holding("c")) > 0 {
			t.Fatalf("c is not empty: %+v, %v", s, err)
		}
		c.stop("c")
		c.eventually("nobody dials c any more", func() bool {
			_, known := c.nodes["a"].book.Address("c")
			return !known
		})
		c.startReady("c")
		c.eventually("c holds a group again", func() bool {
			s, err := readSurvey(ctx, c.nodes["a"].client)
			return err == nil && len(s.Holding("c")) > 0
		})
	})
}
