package topic

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/testkit/kafkatest"
)

type fixedGroups []kafkareaders.Group

func (g *fixedGroups) List() []kafkareaders.Group { return *g }
func (*fixedGroups) Confirm(done func(error))     { done(nil) }
func (*fixedGroups) TopicID() []byte              { return nil }

type closedConnection struct{}

func (*closedConnection) Gone() bool { return true }

// fetchAndLeave is a consumer without a group that fetches from an offset, and disconnects.
func (w *kafkaWorld) fetchAndLeave(offset int64) {
	c := &closedConnection{}
	w.topic.Kafka().Fetchers().Begin(c, offset, func() kafkareaders.Client { return kafkareaders.Client{} })
	w.topic.Kafka().Fetchers().End(c, w.log.End(), 0, 0, time.Now())
}

// produceApart gives each record a ledger of its own.
func (w *kafkaWorld) produceApart(n, size int) {
	for range n {
		w.produce(kafkatest.Batch([]kafkatest.Record{{Value: make([]byte, size)}}, nil))
		w.on(func() { w.topic.managed.Roll(func() {}) })
	}
}

func (w *kafkaWorld) expectStartAfter(pause time.Duration, want int64) {
	w.t.Helper()
	time.Sleep(pause)
	synctest.Wait()
	w.on(func() { w.topic.Trimmer().Trim(func(error) {}) })
	if start, _ := w.bounds(); start != want {
		w.t.Fatalf("the topic starts at offset %d, want %d", start, want)
	}
}

func TestAConsumerWithoutAGroupKeepsItsPlace(t *testing.T) {
	for name, interrupt := range map[string]func(w *kafkaWorld){
		"restart of the consumer": func(*kafkaWorld) {},
		"move":                    func(w *kafkaWorld) { w.close(); w.start() },
		"two moves":               func(w *kafkaWorld) { w.close(); w.start(); w.close(); w.start() },
		"kill":                    func(w *kafkaWorld) { w.crash(); w.start() },
	} {
		t.Run(name, func(t *testing.T) {
			inKafkaWorld(t, func(w *kafkaWorld) {
				w.ledgers.RetentionTime, w.ledgers.RetentionBytes, w.options.Backlog.FetchHold = 0, 0, time.Hour
				w.start()
				w.fetchAndLeave(0)
				w.produceApart(6, 10)
				time.Sleep(40 * time.Minute)
				w.fetchAndLeave(2) // its last checkpoint
				time.Sleep(10 * time.Minute)
				w.fetchAndLeave(5)
				w.expectStartAfter(20*time.Minute, 2)
				interrupt(w)
				w.expectStartAfter(29*time.Minute, 2)
				w.produce(timedBatch(1)) // its ledger is the newest, and stays
				w.expectStartAfter(35*time.Minute, 6)
			})
		})
	}
}

func TestATTLEndsTheHoldOfAPlace(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		w.ledgers.RetentionTime, w.ledgers.RetentionBytes = 0, 0
		w.options.Backlog.FetchHold, w.options.Backlog.TTL = time.Hour, 10*time.Minute
		w.start()
		w.fetchAndLeave(0)
		w.produceApart(3, 10)
		w.expectStartAfter(9*time.Minute, 0)
		w.produce(timedBatch(1))
		w.expectStartAfter(9*time.Minute, 3)
	})
}

func TestEveryGroupHasTheSizeOfItsBacklog(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		const small, large = 1000, 50_000
		groups := fixedGroups{{ID: "first", Offset: 0}, {ID: "middle", Offset: 2}, {ID: "last", Offset: 5}, {ID: "done", Offset: 6}}
		w.groups, w.options.Backlog.KafkaRetention = &groups, true
		w.start()
		for _, size := range []int{large, large, large, small, small, small} {
			w.produce(kafkatest.Batch([]kafkatest.Record{{Value: make([]byte, size)}}, nil))
		}
		expect := func(want map[string]int64) {
			t.Helper()
			st := w.stats()
			for name, bytes := range want {
				if got := st.Subscriptions[name].BacklogSize; got < bytes || got > bytes+small {
					t.Errorf("the group %s has a backlog of %d bytes, want %d", name, got, bytes)
				}
			}
			if st.BacklogSize != st.Subscriptions["first"].BacklogSize {
				t.Errorf("the topic has a backlog of %d bytes", st.BacklogSize)
			}
		}
		expect(map[string]int64{"first": 3*large + 3*small, "middle": large + 3*small, "last": small, "done": 0})
		if _, err := w.deleteRecords(3); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // sizes are measured by reading at most so often
		expect(map[string]int64{"first": 3 * small, "middle": 3 * small, "last": small, "done": 0})
	})
}

// Kafka's retention does not wait for a group, but the group still has a backlog.
func TestAQuotaStopsABurstAheadOfAGroup(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		const limit, size = 100_000, 5000
		groups := fixedGroups{{ID: "forgotten"}}
		w.groups = &groups
		w.options.Backlog = BacklogRules{KafkaRetention: true, QuotaCheck: time.Minute, SizeQuota: Quota{limit, RefuseProducers}}
		w.start()
		for w.log.End() < 100 && len(w.conn.told()) == 0 {
			w.produceApart(1, size)
		}
		if stored := w.log.End() * size; stored < limit*9/10 || stored > limit*12/10 {
			t.Errorf("%d bytes are stored", stored)
		}
		for _, want := range []error{ErrQuotaRefuses, nil} {
			got := errors.New("no answer")
			w.on(func() { w.topic.Backlog().WithinQuotas(func(err error) { got = err }) })
			if !errors.Is(got, want) {
				t.Errorf("a new producer gets %v, want %v", got, want)
			}
			w.on(func() { groups[0].Offset = w.log.End() })
		}
	})
}
