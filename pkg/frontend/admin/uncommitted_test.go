package admin

import (
	"fmt"
	"slices"
	"testing"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/transactions/txn"
)

func TestBrowseAndPeekShowOnlyWhatIsCommitted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		for _, b := range c.brokers {
			b.AnswerForCoordinators(func(q txn.Question) txn.Answer { return txn.Answer{State: txn.Open, ID: q.ID} })
		}
		c.must("PUT", "$T/t/subscription/s", "")
		p, name := c.connect("t"), brokertest.Parse(t, fullName("t"))
		p.Producer(fullName("t"), 1, "")
		end := func(id uint64, commit bool) {
			for _, b := range c.brokers {
				if b.Topics.Serving(name.String()) != nil {
					brokertest.Steps(t, b.Topics.EndTransaction(t.Context(), name, "", txn.End{ID: txn.ID{Least: id}, Commit: commit}), nil)
				}
			}
		}
		expect := func(want ...string) {
			t.Helper()
			forward := c.browseAll("t", "from=earliest", "limit=1")
			backward := c.browseAll("t", "from=latest", "direction=backward&limit=1")
			slices.Reverse(backward)
			if !slices.Equal(forward, want) || !slices.Equal(backward, want) {
				t.Errorf("forward %q, backward %q; want %q", forward, backward, want)
			}
		}
		p.PublishIn(txn.ID{Least: 1}, "k", "committed")
		p.PublishIn(txn.ID{Least: 2}, "k", "aborted")
		end(2, false)
		end(1, true)
		p.PublishIn(txn.ID{Least: 3}, "k", "open")
		p.PublishIn(txn.ID{}, "k", "plain")
		expect("committed")
		for i, want := range []string{
			"committed [] [] [false]", " [true] [] [false]", " [] [21] [false]", " [] [20] [false]", " [] [] [true]", " [] [] [true]",
		} {
			w := c.call("GET", fmt.Sprint("$T/t/subscription/s/position/", i+1), "")
			header := func(name string) []string { return append(w.Header()[name], w.Header().Values(name)...) }
			got := fmt.Sprint(w.Body, " ", header("X-Pulsar-txn-aborted"), header("X-Pulsar-marker-type"),
				header("X-Pulsar-txn-uncommitted"))
			if got != want {
				t.Errorf("entry %d: %q, want %q", i+1, got, want)
			}
		}
		end(3, false)
		expect("committed", "plain")
	})
}
