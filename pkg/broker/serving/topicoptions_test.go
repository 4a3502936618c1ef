package serving_test

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"geminga/pkg/broker"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

// topicSettings is a Settings with one dynamic number: the most unacknowledged messages of a consumer.
type topicSettings struct{}

func (topicSettings) Dynamic() []string { return []string{"unacked"} }

func (topicSettings) With(stored map[string]string) (o broker.Options, values map[string]string, err error) {
	values = map[string]string{"unacked": "2"}
	maps.Copy(values, stored)
	o.Topic.Subscriptions.MaxUnackedMessagesPerConsumer, err = strconv.Atoi(values["unacked"])
	return o, values, err
}

// A stored setting of topics comes into force in topics that are open, whose consumers wait, in those that are opening and
// in those that are opened later; and one that topics do not take is refused.
func TestTopicSettingsArrive(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, store := brokertest.StartHeld(t, func(o *brokertest.Options) {
			o.Settings = topicSettings{}
			own, _, _ := o.Settings.With(nil)
			o.Topic = own.Topic
		})
		p := brokertest.Pipe(t, s)
		p.Handshake()
		open := func(i int) {
			p.Producer(brokertest.Name(i), uint64(i), "")
			p.Subscribe(brokertest.Subscribing{
				Topic: brokertest.Name(i), Name: "s", Kind: pulsarpb.CommandSubscribe_Shared, Id: uint64(i),
			})
			p.Flow(uint64(i), 100)
		}
		// takes publishes eight messages and reads those that are delivered.
		takes := func(i, want int) {
			t.Helper()
			for n := range uint64(8) {
				p.Write(brokertest.SendFrame(t, uint64(i), n, "x"))
			}
			got := 0
			for answered := 0; got < want || answered < 8; {
				cmd, _, err := p.Frame()
				if err != nil {
					t.Fatalf("topic %d: %d of %d messages: %v", i, got, want, err)
				}
				switch cmd.GetType() {
				case pulsarpb.BaseCommand_MESSAGE:
					got++
				case pulsarpb.BaseCommand_SEND_RECEIPT:
					answered++
				default:
					t.Fatalf("%v", cmd)
				}
			}
			synctest.Wait()
			if n := unackedOf(s, i); n != want {
				t.Errorf("topic %d: %d are unacknowledged, want %d", i, n, want)
			}
		}
		open(1)
		takes(1, 2)
		ctx, d := context.Background(), s.Services()
		p.Lookup(brokertest.Name(2))
		store.Hold()
		p.Send(brokertest.ProducerCommand(brokertest.Name(2), 2, *p.Id(), ""))
		synctest.Wait()
		if err := d.DynamicConfig.StoreSetting(ctx, "unacked", "5"); err != nil {
			t.Fatal(err)
		}
		for range 3 { // those that the first topic waited with
			p.Receive()
		}
		store.Release()
		p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(2), Name: "s", Kind: pulsarpb.CommandSubscribe_Shared, Id: 2})
		p.Flow(2, 100)
		takes(2, 5)
		open(3)
		takes(3, 5)
		if err := d.DynamicConfig.StoreSetting(ctx, "unacked", "-2"); !errors.Is(err, broker.ErrBadSetting) {
			t.Errorf("-2: %v", err)
		}
		if err := d.DynamicConfig.RemoveSetting(ctx, "unacked"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		open(4)
		takes(4, 2)
	})
}

// unackedOf is how many messages the consumers of a topic have not acknowledged.
func unackedOf(s *brokertest.Broker, i int) int {
	got := make(chan topicstats.Topic, 1)
	lt := s.Topics.Serving(brokertest.Name(i))
	lt.Exec.PostFunc(func() { lt.Topic.Stats().Collect(topicstats.Options{}, func(st *topicstats.Topic) { got <- *st }) })
	st := <-got
	n := int64(0)
	for _, sub := range st.Subscriptions {
		n += sub.UnackedMessages
	}
	return int(n)
}

// While options change, topics open: each has the last ones in the end.
func TestTopicSettingsRaceWithOpening(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		const topics = 40
		var wg sync.WaitGroup
		last := s.Options.Topic
		wg.Go(func() {
			for i := range 200 {
				last.MaxProducersPerTopic = 1 + i%2
				s.Change(func(options *broker.Options) { options.Topic = last })
			}
			last.MaxProducersPerTopic = 1
			s.Change(func(options *broker.Options) { options.Topic = last })
		})
		for i := range topics {
			p.Producer(brokertest.Name(i), uint64(i), "")
		}
		wg.Wait()
		for i := range topics {
			e := p.Fails(brokertest.ProducerCommand(brokertest.Name(i), uint64(100+i), *p.Id(), ""))
			if e.GetError() != pulsarpb.ServerError_ProducerBusy {
				t.Errorf("topic %d: %v", i, e)
			}
		}
	})
}
