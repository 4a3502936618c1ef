package replicator_test

import (
	"fmt"
	"slices"
	"testing"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/remote/client"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/replication"
)

const moveAPI = ordersAPI + "/replicationSource/old/move"

// moving returns a region that has got the entries 7:0 to 7:5 of a Pulsar, with the payloads m0 to m5.
func moving(t *testing.T) *region {
	east := mesh(t, 1)[0]
	east.must("PUT", billing, "")
	east.must("PUT", moveAPI, `{"ledgerId":7,"entryId":5}`)
	old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders, nil)
	for i, payload := range numbered("m", 6) {
		old.send(fmt.Sprint("7:", i), 1000+uint64(i), payload)
	}
	return east
}

func (r *region) passed(subscription string) *replication.PassedStats {
	if passed, known := r.stats(ordersAPI).Replication["old"].Move.Subscriptions[subscription]; known {
		return &passed
	}
	return nil
}

// awaitSkipped takes the ranges as pairs of entry ids.
func (r *region) awaitSkipped(want string) {
	r.t.Helper()
	brokertest.Eventually(r.t, "the skipped ranges "+want, func() bool {
		var got []string
		for _, skipped := range r.passed("billing").Skipped {
			got = append(got, fmt.Sprint(skipped.After.Entry, "..", skipped.Through.Entry))
		}
		return fmt.Sprint(got) == want
	})
}

func TestAMoveTellsSkippedFromConsumed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east := moving(t)
		east.consume(1)
		east.must("POST", billing+"/skip/1", "")
		east.consume(1)
		east.must("POST", billing+"/resetcursor/1004", "")
		east.awaitSkipped("[0..1 2..3]")
		east.must("POST", billing+"/skip_all", "")
		east.must("PUT", ordersAPI+"/unload", "")
		east.crash()
		east.awaitSkipped("[0..1 2..5]")
		east.must("POST", billing+"/resetcursor/1002", "")
		east.awaitSkipped("[0..1]")

		east.must("DELETE", billing, "")
		east.must("PUT", billing, "")
		if passed := east.passed("billing"); passed != nil {
			t.Errorf("a new subscription has the record %+v", passed)
		}
		east.must("DELETE", moveAPI, "")
		if move := east.stats(ordersAPI).Replication["old"].Move; move != nil {
			t.Errorf("%+v is left", move)
		}
	})
}

func TestACarryGoesBackToWhatWasPassedTooEarly(t *testing.T) {
	t.Parallel()
	for name, pass := range map[string]func(east *region){
		"created at the end": func(east *region) {
			east.must("DELETE", billing, "")
			east.must("PUT", billing, "")
		},
		"carried too far": func(east *region) {
			east.must("POST", billing+"/acknowledgeReplicated", `{"cluster":"old","ledgerId":7,"entryId":4}`)
		},
		"not at all": func(*region) {},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			east := moving(t)
			pass(east)
			east.must("POST", billing+"/acknowledgeReplicated", `{"cluster":"old","ledgerId":7,"entryId":2,"rewind":true}`)
			if got := east.consume(3); !slices.Equal(got, []string{"m3", "m4", "m5"}) {
				t.Errorf("%q", got)
			}
			if passed := east.passed("billing"); passed == nil || passed.CarriedFrom.Entry != 2 {
				t.Errorf("%+v", passed)
			}
		})
	}
}

func TestNoPolicyRefusesTheBacklogOfAMove(t *testing.T) {
	t.Parallel()
	for policy, body := range map[string]string{
		shopAPI + "/encryptionRequired": "true",
		shopAPI + "/delayedDelivery":    `{"active":true,"tickTime":1000,"maxDeliveryDelayInMillis":10}`,
		ordersAPI + "/maxMessageSize":   "100",
	} {
		bubble.Run(t, policy, func(t *testing.T) {
			east := mesh(t, 1)[0]
			east.must("PUT", ordersAPI, "")
			east.must("POST", policy, body)
			east.must("PUT", moveAPI, `{"ledgerId":7,"entryId":0}`)
			east.must("PUT", ordersAPI+"/unload", "")
			old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders, nil)
			for _, entry := range [][2]string{{"7:0", "7:0"}, {"7:1", client.ErrProducerClosed.Error()}} {
				m := fromOld(entry[0], 1000)
				m.DeliverAtTime = new(int64(5000))
				old.write(check[[]byte](t)(entryformat.AppendSection(nil, m, make([]byte, 1000))), false, entry[1])
			}
		})
	}
}
