package serving_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"geminga/pkg/broker/serving"
	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

// What is in flight is stored and answered, what comes later is not. The next owner knows of the end, and tells a
// consumer of it once, when it has acknowledged everything; unless its client would drop the connection.
func TestTerminate(t *testing.T) {
	for client, told := range map[string]bool{
		"Pulsar-Java-v4.2.4": true, "Pulsar-Go-version-v0.19.0": false, "Pulsar-CPP-v4.1.0": false,
	} {
		brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
			d, ctx, n := g.Broker.Services(), g.T.Context(), brokertest.Parse(t, brokertest.Name(1))
			g.RejoinAs(client)
			brokertest.Steps(t, d.Subscriptions.CreateSubscription(ctx, n, "s", serving.MessageID{Ledger: -1, Entry: -1}, nil), nil)
			g.Cluster.Hold(1)
			g.Write(brokertest.SendFrame(t, 1, 0, "in flight"))
			synctest.Wait()
			ended := make(chan serving.MessageID, 1)
			go func() {
				last, err := d.Topics.Terminate(ctx, n)
				brokertest.Steps(t, err, nil)
				ended <- last
			}()
			synctest.Wait()
			g.Write(brokertest.SendFrame(t, 1, 1, "too late"))
			synctest.Wait()
			g.Cluster.Release(1)
			id := g.Expect(pulsarpb.BaseCommand_SEND_RECEIPT).SendReceipt.MessageId
			g.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
			if last := <-ended; last != (serving.MessageID{int64(id.GetLedgerId()), 0}) {
				t.Errorf("ends at %v, the receipt was for %v", last, id)
			}
			brokertest.Steps(t, d.Topics.Unload(ctx, n), nil)
			if code := g.Refusal(brokertest.Name(1)); code != pulsarpb.ServerError_TopicTerminatedError {
				t.Errorf("a new producer: %v", code)
			}
			g.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
			g.Flow(1, 10)
			g.Receive()
			g.HearsNothing()
			g.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: &pulsarpb.CommandAck{
				ConsumerId: new(uint64(1)), AckType: pulsarpb.CommandAck_Individual.Enum(), MessageId: []*pulsarpb.MessageIdData{id},
			}})
			if told {
				g.Expect(pulsarpb.BaseCommand_REACHED_END_OF_TOPIC)
			}
			g.Flow(1, 10)
			g.HearsNothing()
		})
	}
}

// A subscription keeps the properties of its first consumer, through writes of its cursor and from owner to owner.
func TestSubscriptionProperties(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		id := g.Publish(1, 0, "x")
		g.CloseProducer()
		for _, value := range []string{"first", "second"} {
			cmd := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1}.Command(g.Id())
			cmd.Subscribe.SubscriptionProperties = []*pulsarpb.KeyValue{{Key: new("by"), Value: &value}}
			g.Succeeds(cmd)
			g.Ack(1, pulsarpb.CommandAck_Individual, id)
			st, err := g.Broker.TopicStats(g.T.Context(), brokertest.Name(1))
			if got := fmt.Sprint(st.Subscriptions["s"].SubscriptionProperties); err != nil || got != "map[by:first]" {
				t.Errorf("%s consumer: %s, %v", value, got, err)
			}
			brokertest.Steps(t, g.Broker.Unload(g.T.Context(), brokertest.Name(1)), nil)
			g.Expect(pulsarpb.BaseCommand_CLOSE_CONSUMER)
		}
	})
}

// Entry -1 is how the Java client acknowledges what lies before the first batch of a ledger.
func TestCumulativeAckBeforeTheFirstEntry(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		g.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
		id := g.Publish(1, 0, "stays")
		id.EntryId = new(^uint64(0))
		if r := g.Ack(1, pulsarpb.CommandAck_Cumulative, id); r.Error != nil {
			t.Error(r)
		}
		g.Flow(1, 1)
		g.Receive()
	})
}

// A producer that comes while its topic is being unloaded or deleted waits, and gets the next one.
func TestProducerWaitsForAClosingTopic(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
			g.Cluster.Hold(1)
			g.Write(brokertest.SendFrame(t, 1, 0, "keeps the topic closing"))
			synctest.Wait()
			lt := g.Broker.Topics.Serving(brokertest.Name(1))
			if deleted {
				g.Broker.Topics.ForceDelete(lt.Name, lt.Bundle, func(error) {})
			} else {
				g.Broker.Topics.Unload(lt, func(error) {})
			}
			synctest.Wait()
			p := brokertest.Pipe(g.T, g.Broker)
			p.Handshake()
			p.Send(brokertest.ProducerCommand(brokertest.Name(1), 1, *p.Id(), ""))
			p.HearsNothing()
			g.Cluster.Release(1)
			p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
		})
	}
}
