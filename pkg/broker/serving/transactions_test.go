package serving_test

import (
	"fmt"
	"testing"
	"time"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/transactions/txn"
	"geminga/rpc/pulsarpb"
)

func allOpen(q txn.Question) txn.Answer { return txn.Answer{State: txn.Open, ID: q.ID} }

func (c *compactedTopic) publishIn(id uint64, key, value string) keyValue {
	brokertest.Elapse(time.Millisecond)
	number := len(c.numbers)
	c.numbers[idText(c.PublishIn(txn.ID{Least: id}, key, value))] = number
	return keyValue{key, value, number}
}

func (c *compactedTopic) end(id uint64, commit bool) {
	brokertest.Steps(c.T,
		c.Broker.Topics.EndTransaction(c.T.Context(), c.name, "", txn.End{ID: txn.ID{Least: id}, Commit: commit}), nil)
}

func TestCompactionKeepsOnlyWhatIsCommitted(t *testing.T) {
	onCompactedTopic(t, 1, 1<<40, func(c *compactedTopic) {
		t := c.T
		c.Broker.AnswerForCoordinators(allOpen)
		c.reopen()
		for id := uint64(1); id < 30; id += 3 {
			key := fmt.Sprint("k", id%4)
			c.want = append(c.want, c.publishIn(id, key, "committed"))
			c.publishIn(id+1, key, "aborted")
			c.publishIn(id+1, "k0", "") // a tombstone
			c.end(id+1, false)
			c.end(id, true)
			c.compact() // up to a marker
			c.read()

			open := c.publishIn(id+2, key, "open")
			c.compact()
			c.read()
			c.end(id+2, id%2 == 0)
			if id%2 == 0 {
				c.want = append(c.want, open)
			}
			c.read()
		}
		c.compact()
		brokertest.Steps(t, c.Broker.Services().Topics.Trim(t.Context(), c.name), nil)
		c.reopen()
		c.read()
		if st, err := c.Broker.Topics.TransactionStats(t.Context(), c.name); err != nil || st.Aborted != 0 {
			t.Errorf("after trimming: %+v, %v", st, err)
		}
	})
}

func TestEndReachesAClosedTopicAndCreatesNoDeletedOne(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		t := g.T
		ctx, name, topics := t.Context(), brokertest.Parse(t, brokertest.Name(2)), g.Broker.Services().Topics
		e := txn.End{ID: txn.ID{Least: 1}, Commit: true}
		g.Broker.AnswerForCoordinators(allOpen)
		g.CloseProducer()
		g.Producer(name.String(), 1, "")
		g.PublishIn(e.ID, "", "a")
		brokertest.Steps(t, topics.Unload(ctx, name), nil)
		g.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		ended := make(chan error)
		g.Broker.Topics.EndTransactionAsync(name, "", e, func(err error) { ended <- err })
		brokertest.Steps(t, <-ended, nil)
		if st, err := g.Broker.Topics.TransactionStats(ctx, name); err != nil || len(st.Open) > 0 {
			t.Errorf("%+v, %v", st, err)
		}

		brokertest.Steps(t, topics.DeleteTopic(ctx, name, true), nil)
		for _, gone := range []string{
			name.String(), "persistent://public/gone/t", "persistent://gone/gone/t", "non-persistent://public/default/t",
		} {
			for _, subscription := range []string{"", "s"} {
				if err := g.Broker.Topics.EndTransaction(ctx, brokertest.Parse(t, gone), subscription, e); err != nil ||
					g.Broker.Topics.Serving(gone) != nil {
					t.Errorf("%s: %v, or it is open", gone, err)
				}
			}
		}
	})
}
