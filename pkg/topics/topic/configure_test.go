package topic

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/topics/subscription"
)

// configure changes options of the open topic and waits until nothing moves.
func (w *world) configure(change func(*Options)) {
	w.t.Helper()
	change(&w.options)
	o := w.options
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		w.t.Fatal(err)
	}
	if w.unacked != nil {
		w.unacked.Set(o.Subscriptions)
	}
	w.on(func() { w.topic.Configure(w.options) })
}

// Every option changes on an open topic, except those that change what a subscription is, or what was stored.
func TestWhichOptionsChange(t *testing.T) {
	stay := strings.Fields(`AppendBrokerTimestamp AppendIndex Offsets
		Dedup.Enabled Dedup.EntriesInterval Dedup.MaxProducers Dedup.ProducerInactivityTimeout
		Subscriptions.WholeBatchesOnly Subscriptions.DelayedDeliveryStrict Subscriptions.ReadRetryMin Subscriptions.ReadRetryMax
		Subscriptions.ActiveConsumerFailoverDelay Subscriptions.ActiveConsumerFailoverConsistentHashing
		Subscriptions.SubscriptionKeySharedHashRanges Subscriptions.SubscriptionKeySharedConsistentHashingReplicaPoints
		Subscriptions.KeySharedPermitAllowanceBytes Subscriptions.SharedPermitAllowanceBytes Subscriptions.MaxMessageSize`)
	var before, next Options
	var changeEach func(name string, f reflect.Value)
	changeEach = func(name string, f reflect.Value) {
		switch f.Kind() {
		case reflect.Struct:
			for field, value := range f.Fields() {
				changeEach(strings.TrimPrefix(name+"."+field.Name, "."), value)
			}
			return
		case reflect.Bool:
			f.SetBool(true)
		case reflect.Pointer:
			f.Set(reflect.New(f.Type().Elem()))
		case reflect.Array:
			changeEach(name, f.Index(0))
			return
		default:
			f.Set(reflect.ValueOf(3).Convert(f.Type()))
		}
		same(t, name+" changes", before.with(&next) == next, !slices.Contains(stay, name))
		f.SetZero()
	}
	changeEach("", reflect.ValueOf(&next).Elem())
}

// New options arrive in every subscription that is open, opening or yet to come.
func TestConfigureArrives(t *testing.T) {
	inWorld(t, func(w *world) {
		w.mustOpen()
		open := func(name string) {
			w.topic.subs.open(cursor.Options{Name: name, Durable: true, Initial: ledger.Latest})
		}
		w.on(func() { open("open") })
		w.options.Subscriptions.MaxConsumersPerSubscription = 1
		w.on(func() {
			open("opening")
			w.topic.Configure(w.options)
			open("later")
		})
		for _, name := range []string{"open", "opening", "later"} {
			r := shared(subscription.Shared, 1, w.sink())
			r.Subscription = name
			w.mustSubscribe(r)
			_, err := w.subscribe(r)
			fails(t, "a second consumer of "+name, err, refusal.ErrTooManyConsumers)
		}
	})
}

// Rates of dispatch change while a subscription waits for tokens: to higher ones, to lower ones, to none and back; and each
// holds from then on.
func TestConfigureRates(t *testing.T) {
	const backlog = 2500 // with invariants, each dispatch checks all that is unacknowledged
	size := int64(len(entrytest.From(t, "p", 1000, 0)))
	for what, set := range map[string]func(*Options, int64){
		"topic":               func(o *Options, r int64) { o.Subscriptions.DispatchRatePerTopic.Messages = r },
		"topic, bytes":        func(o *Options, r int64) { o.Subscriptions.DispatchRatePerTopic.Bytes = r * size },
		"subscription":        func(o *Options, r int64) { o.Subscriptions.DispatchRatePerSubscription.Messages = r },
		"subscription, bytes": func(o *Options, r int64) { o.Subscriptions.DispatchRatePerSubscription.Bytes = r * size },
		"both": func(o *Options, r int64) {
			o.Subscriptions.DispatchRatePerTopic.Messages, o.Subscriptions.DispatchRatePerSubscription.Messages = r, 2*r
		},
	} {
		for _, begin := range []int64{0, 1, 200} {
			t.Run(fmt.Sprintf("%s/%d", what, begin), func(t *testing.T) {
				inWorld(t, func(w *world) {
					set(&w.options, begin)
					w.mustOpen()
					in := &countingSink{lockedSink: w.sink()}
					w.flow(w.mustSubscribe(shared(subscription.Shared, 1, in)), 1<<20)
					p := w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()})
					if begin == 0 {
						w.configure(func(o *Options) { set(o, 1) })
					}
					w.publishMany(p, backlog, 0)
					for _, rate := range []int64{200, 40, 400, 20} {
						w.configure(func(o *Options) { set(o, rate) })
						before, _ := in.count()
						<-time.After(3 * time.Second)
						synctest.Wait()
						n, _ := in.count()
						n -= before
						if int64(n) < rate*3*95/100 || int64(n) > rate*3*105/100+1 {
							t.Errorf("%d messages in three seconds of %d", n, rate)
						}
					}
					w.configure(func(o *Options) { set(o, 0) })
					if n, _ := in.count(); n != backlog {
						t.Errorf("without a limit %d of %d come", n, backlog)
					}
					w.configure(func(o *Options) { set(o, 200) })
					w.publishMany(p, 400, 0)
					before, _ := in.count()
					<-time.After(time.Second)
					synctest.Wait()
					if n, _ := in.count(); n-before < 190 || n-before > 210 {
						t.Errorf("a limit that comes back lets %d pass", n-before)
					}
				})
			})
		}
	}
}

// An option of another kind changes nothing about the rates: what was spent stays spent.
func TestConfigureKeepsTokens(t *testing.T) {
	inWorld(t, func(w *world) {
		w.options.Subscriptions.DispatchRatePerTopic.Messages, w.options.Subscriptions.DispatchRatePerSubscription.Messages = 10, 10
		w.mustOpen()
		in := &countingSink{lockedSink: w.sink()}
		w.flow(w.mustSubscribe(shared(subscription.Shared, 1, in)), 1<<20)
		w.publishMany(w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()}), 500, 0)
		for i := range 100 {
			w.configure(func(o *Options) { o.Subscriptions.DispatcherMaxReadBatchSize = 10 + i })
			<-time.After(10 * time.Millisecond)
		}
		if n, _ := in.count(); n > 11 {
			t.Errorf("%d messages in the first second of 10", n)
		}
	})
}

// Limits of what may be unacknowledged: a raised one, or none, goes on at once, a lowered one blocks until half of it.
func TestConfigureUnacked(t *testing.T) {
	for what, set := range map[string]func(*Options, int){
		"consumer":     func(o *Options, n int) { o.Subscriptions.MaxUnackedMessagesPerConsumer = n },
		"subscription": func(o *Options, n int) { o.Subscriptions.MaxUnackedMessagesPerSubscription = n },
		"broker": func(o *Options, n int) {
			o.Subscriptions.MaxUnackedMessagesPerBroker, o.Subscriptions.MaxUnackedMessagesPerSubscriptionOnBrokerBlocked = max(0, n), 0.1
		},
	} {
		for _, kind := range []subscription.Type{subscription.Shared, subscription.KeyShared} {
			t.Run(fmt.Sprint(what, "/", kind), func(t *testing.T) {
				inWorld(t, func(w *world) {
					w.options.Subscriptions.DispatcherMaxReadBatchSize = 1
					set(&w.options, 10)
					w.unacked = subscription.NewUnackedLimit(w.options.Subscriptions)
					w.mustOpen()
					in := w.timedSink()
					c := w.mustSubscribe(shared(kind, 1, in))
					w.flow(c, 1000)
					w.publishMany(w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()}), 200, 0)
					var got []ledger.Position
					count := func(what string, want int) {
						t.Helper()
						for _, m := range in.took() {
							got = append(got, m.at)
						}
						same(t, what, len(got), want)
					}
					limit := func(n int) {
						w.configure(func(o *Options) { set(o, n) })
					}
					ack := func(n int) {
						if err := w.ack(c, subscription.AckRequest{Positions: got[:n]}); err != nil {
							t.Fatal(err)
						}
						got = got[n:]
						synctest.Wait()
					}
					count("at the limit", 10)
					limit(15)
					count("raised by less than twice", 15)
					limit(40)
					count("raised", 40)
					limit(20)
					ack(25)
					count("lowered, above half of it", 15)
					ack(5)
					count("at half of it", 20)
					limit(-1)
					count("no limit", 175-5)
					limit(20)
					ack(len(got))
					w.publishMany(w.mustProducer(ProducerRequest{Name: "q", Sink: w.sink()}), 30, 0)
					count("a limit again", 20)
				})
			})
		}
	}
}

// Who is there stays when fewer are allowed, and who comes is counted with them.
func TestConfigureLimits(t *testing.T) {
	inWorld(t, func(w *world) {
		w.mustOpen()
		for i := range uint64(3) {
			w.mustProducer(ProducerRequest{ID: i, Sink: w.sink()})
			w.mustSubscribe(shared(subscription.Shared, i, w.sink()))
		}
		w.configure(func(o *Options) {
			o.MaxProducersPerTopic, o.Subscriptions.MaxConsumersPerSubscription, o.MaxSubscriptionsPerTopic = 3, 3, 1
		})
		_, _, err := w.producer(ProducerRequest{ID: 7, Sink: w.sink()})
		fails(t, "producer", err, refusal.ErrTooManyProducers)
		_, err = w.subscribe(shared(subscription.Shared, 7, w.sink()))
		fails(t, "consumer", err, refusal.ErrTooManyConsumers)
		_, err = w.subscribe(durable("other", w.sink()))
		fails(t, "subscription", err, refusal.ErrNotAllowed)
		w.configure(func(o *Options) {
			o.MaxProducersPerTopic, o.Subscriptions.MaxConsumersPerSubscription, o.MaxSubscriptionsPerTopic, o.Subscriptions.MaxConsumersPerTopic = 4,
				0, 2, 4
		})
		w.mustProducer(ProducerRequest{ID: 7, Sink: w.sink()})
		w.mustSubscribe(shared(subscription.Shared, 7, w.sink()))
		_, err = w.subscribe(durable("other", w.sink()))
		fails(t, "fifth consumer", err, refusal.ErrTooManyConsumers)
	})
}
