package topic

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/idempotence"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/subscription"
)

// kafkaWorld is a world with one of Kafka's connections.
type kafkaWorld struct {
	*world
	log  *offsetlog.Log
	conn *lockedSink
	p    *Producer
}

func inKafkaWorld(t *testing.T, fn func(w *kafkaWorld)) {
	t.Helper()
	inWorld(t, func(w *world) {
		w.options.Offsets, w.apart = true, true
		fn(&kafkaWorld{world: w})
	})
}

// start opens the topic in a new broker, and connects.
func (w *kafkaWorld) start() {
	w.t.Helper()
	w.mustOpen()
	w.connect()
}

func (w *kafkaWorld) connect() {
	w.t.Helper()
	w.log, w.conn = nil, w.sink()
	w.on(func() { w.topic.Kafka().OpenOffsets(func(l *offsetlog.Log, _ error) { w.log = l }) })
	w.p = w.mustProducer(ProducerRequest{Sink: w.conn, Kafka: true})
}

// produce returns the answers that have come since the last call.
func (w *kafkaWorld) produce(batches ...[]byte) string {
	var messages []Message
	for _, b := range batches {
		messages = append(messages, Message{Producer: w.p, Payload: ledger.Payload{Data: b}, Messages: kafkabatch.HeaderOf(b).Records})
	}
	w.on(func() { w.topic.Publish(messages, time.Now()) })
	w.conn.mu.Lock()
	defer w.conn.mu.Unlock()
	var answers []string
	for _, r := range w.conn.receipts {
		names := map[error]string{
			nil: fmt.Sprint(r.Offset), refusal.OutOfSequence: "sequence", refusal.StaleEpoch: "epoch", ErrDropped: "dropped",
		}
		answers = append(answers, names[r.Err])
	}
	w.conn.receipts = nil
	return strings.Join(answers, " ")
}

func (w *kafkaWorld) expectAnswers(want string, batches ...[]byte) {
	w.t.Helper()
	if got := w.produce(batches...); got != want {
		w.t.Fatalf("answers %q, want %q", got, want)
	}
}

func timedBatch(timestamps ...int64) []byte {
	var records []kafkatest.Record
	for _, t := range timestamps {
		records = append(records, kafkatest.Record{Timestamp: t, Key: fmt.Append(nil, t), Value: []byte("v")})
	}
	return kafkatest.Batch(records, nil)
}

func sequencedBatch(producer int64, epoch int16, sequence int32, records int) []byte {
	return kafkatest.Batch(make([]kafkatest.Record, records), func(b *kmsg.RecordBatch) {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, epoch, sequence
	})
}

func (w *kafkaWorld) read(from offsetlog.Position, maxBytes int) (f offsetlog.Fetched, err error) {
	done := make(chan struct{})
	w.log.Read(from, maxBytes, false, func(got offsetlog.Fetched, e error) {
		f, err = got, e
		close(done)
	})
	<-done
	return f, err
}

// consume reads from a position to the end, as a client does.
func (w *kafkaWorld) consume(at offsetlog.Position, maxBytes int) (records []kafkatest.Record, _ offsetlog.Position) {
	w.t.Helper()
	for {
		f, err := w.read(at, maxBytes)
		if err != nil {
			w.t.Fatalf("offset %d: %v", at.Offset, err)
		}
		for _, e := range f.Entries {
			_, got, err := kafkatest.Read(kafkabatch.AppendFetched(nil, e.Payload.Data))
			if err != nil {
				w.t.Fatal(err)
			}
			records = append(records, slices.DeleteFunc(got, func(r kafkatest.Record) bool { return r.Offset < at.Offset })...)
		}
		at = f.After(len(f.Entries))
		f.Release()
		if len(f.Entries) == 0 {
			return records, at
		}
	}
}

func (w *kafkaWorld) bounds() (start, end int64) {
	got := make(chan int64, 1)
	w.log.Start(func(start int64, _ error) { got <- start })
	return <-got, w.log.End()
}

func (w *kafkaWorld) expectBounds(start, end int64) {
	w.t.Helper()
	if s, e := w.bounds(); s != start || e != end {
		w.t.Fatalf("offsets from %d to %d, want %d to %d", s, e, start, end)
	}
	for _, offset := range []int64{start - 1, end + 1} {
		f, err := w.read(offsetlog.Position{Offset: offset}, 1)
		if !errors.Is(err, offsetlog.ErrOutOfRange) || f.Start != start || f.End != end {
			w.t.Fatalf("offset %d: %+v, %v", offset, f, err)
		}
	}
}

func (w *kafkaWorld) found(search func(done func(offsetlog.Found, error))) offsetlog.Found {
	got := make(chan offsetlog.Found, 1)
	search(func(f offsetlog.Found, err error) {
		if err != nil {
			w.t.Error(err)
		}
		got <- f
	})
	return <-got
}

func (w *kafkaWorld) deleteRecords(before int64) (start int64, err error) {
	w.on(func() { w.topic.Kafka().DeleteRecords(before, func(s int64, e error) { start, err = s, e }) })
	return start, err
}

func (w *kafkaWorld) truncate() { w.on(func() { w.topic.Trimmer().Truncate(func(error) {}) }) }

// The model is the list of all records' timestamps. Its index is the offset.
func TestOffsetsAgainstAModel(t *testing.T) {
	for seed := range uint64(12) {
		inKafkaWorld(t, func(w *kafkaWorld) {
			random := rand.New(rand.NewPCG(seed, 0))
			var model []int64
			var start int64
			var reader offsetlog.Position
			w.start()
			w.options.Offsets = false // the topic keeps them
			for range 60 {
				switch end := int64(len(model)); random.IntN(12) {
				case 0:
					w.crash()
					w.start()
				case 1:
					w.close()
					w.start()
				case 2:
					w.on(func() { w.topic.managed.Roll(func() {}) })
				case 3:
					before := random.Int64N(end + 1)
					start = max(start, before)
					if got, err := w.deleteRecords(before); got != start || err != nil {
						t.Fatalf("seed %d: start %d, want %d: %v", seed, got, start, err)
					}
				case 4:
					if random.IntN(4) == 0 {
						w.truncate()
						start = end
					}
				case 5:
					p := w.mustProducer(ProducerRequest{Sink: w.sink()})
					m := Message{Producer: p, Messages: 1, PublishTime: 1, Payload: ledger.Payload{Data: entrytest.From(t, p.Name, 0, 0)}}
					w.on(func() { w.topic.Publish([]Message{m, m}, time.Now()) })
					model = append(model, 1, 1)
				default:
					for range 1 + random.IntN(3) {
						model = append(model, 1+end+random.Int64N(30))
					}
					w.expectAnswers(fmt.Sprint(end), timedBatch(model[end:]...))
				}
				w.expectBounds(start, int64(len(model)))
				if reader.Offset < start || random.IntN(3) == 0 {
					reader = offsetlog.Position{Offset: start + random.Int64N(int64(len(model))-start+1)}
				}
				reader = w.expectRecords(model, reader, random.IntN(400))
				w.expectTimes(model, start, random.Int64N(int64(len(model))+30))
			}
		})
	}
}

func (w *kafkaWorld) expectRecords(model []int64, from offsetlog.Position, maxBytes int) offsetlog.Position {
	w.t.Helper()
	records, next := w.consume(from, maxBytes)
	for i, r := range records {
		if r.Offset != from.Offset+int64(i) || r.Timestamp != model[r.Offset] {
			w.t.Fatalf("record %d from offset %d: %+v", i, from.Offset, r)
		}
	}
	if len(records) != len(model[from.Offset:]) {
		w.t.Fatalf("%d records from offset %d of %d", len(records), from.Offset, len(model))
	}
	return next
}

func (w *kafkaWorld) expectTimes(model []int64, start, millis int64) {
	w.t.Helper()
	firstSince := func(millis int64) offsetlog.Found {
		if i := slices.IndexFunc(model[start:], func(t int64) bool { return t >= millis }); i >= 0 {
			return offsetlog.Found{Offset: start + int64(i), Timestamp: model[start+int64(i)]}
		}
		return offsetlog.Found{Offset: -1, Timestamp: -1}
	}
	if got := w.found(func(done func(offsetlog.Found, error)) { w.log.FindTime(millis, done) }); got != firstSince(millis) {
		w.t.Fatalf("time %d: %+v, want %+v", millis, got, firstSince(millis))
	}
	if got, want := w.found(w.log.FindLatestTime), firstSince(slices.Max(append([]int64{0}, model[start:]...))); got != want {
		w.t.Fatalf("largest timestamp: %+v, want %+v", got, want)
	}
}

func TestATopicWithOlderEntriesMustBeNumberedFirst(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		w.options.Offsets = false
		w.mustOpen()
		w.send(w.mustProducer(ProducerRequest{Sink: w.sink()}), 0, 1)
		if _, _, err := w.producer(ProducerRequest{Sink: w.sink(), Kafka: true}); !errors.Is(err, ErrNoOffsets) {
			t.Errorf("without offsets: %v", err)
		}
		w.close()
		w.options.Offsets = true
		w.mustOpen()
		opened := make(chan error, 1)
		w.topic.exec.PostFunc(func() { w.topic.Kafka().OpenOffsets(func(_ *offsetlog.Log, err error) { opened <- err }) })
		if err := <-opened; !errors.Is(err, ErrNotNumbered) {
			t.Errorf("with offsets: %v", err)
		}
	})
}

func TestReleasedBuildsRefuseATopicOnceKafkaUsesIt(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		decodeAsReleased := func() error {
			var info struct {
				Epoch ledger.Epoch `json:"epoch"`
			}
			return json.Unmarshal(w.cluster.Item(Key(w.topic.name)).Value, &info)
		}
		w.mustOpen()
		w.send(w.mustProducer(ProducerRequest{Sink: w.sink()}), 0)
		_, _, err := w.producer(ProducerRequest{Sink: w.sink(), Kafka: true})
		if !errors.Is(err, ErrNoOffsets) || decodeAsReleased() != nil {
			t.Errorf("before OpenOffsets: %v, %v", err, decodeAsReleased())
		}
		w.connect()
		if decodeAsReleased() == nil {
			t.Error("the list is accepted")
		}
	})
}

func TestOffsetsInFlightAreNotShownAndNotSkipped(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		w.start()
		w.expectAnswers("0", timedBatch(1, 2))
		w.on(func() { w.topic.managed.Roll(func() {}) })
		w.hold()
		w.expectAnswers("", timedBatch(3))
		w.on(func() { w.topic.managed.Truncate(w.topic.managed.Stats().Current.ID, func() {}) })
		w.expectBounds(2, 2)
		w.cluster.Down(w.held)
		w.crash()
		w.release()
		w.cluster.Up(w.held)
		w.start()
		w.expectBounds(2, 2)
	})
}

func TestTailingNeedsNoBookieAndCountsAsUse(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		w.start()
		woken := 0
		waiter, cancelled := offsetlog.Waiter{Wake: func() { woken++ }}, offsetlog.Waiter{
			Wake: func() { t.Error("woken after Cancel") },
		}
		_, at := w.consume(offsetlog.Position{}, 1)
		reads := w.cluster.Count(bookietest.Read)
		for i := range 20 {
			if !w.log.Wait(&cancelled, at.Offset) || !w.log.Wait(&waiter, at.Offset) {
				t.Fatal("no wait at the end")
			}
			w.log.Cancel(&cancelled)
			w.produce(timedBatch(1))
			if woken != i+1 || w.log.Wait(&waiter, at.Offset) {
				t.Fatalf("woken %d times by %d batches", woken, i+1)
			}
			_, at = w.consume(at, 1)
		}
		if n := w.cluster.Count(bookietest.Read) - reads; n != 0 {
			t.Errorf("%d reads from bookies", n)
		}
		w.on(func() { w.topic.Producers().Remove(w.p, nil) })
		var uses uint64
		usedBy := func(use func()) (used bool) {
			use()
			time.Sleep(time.Minute)
			w.on(func() {
				_, now := w.topic.Usage().Idle()
				used, uses = now != uses, now
				w.topic.Usage().UnusedFor(false, func(d time.Duration) {
					if d != 0 {
						t.Error("a topic in which a client may have an offset counts as unused")
					}
				})
			})
			return used
		}
		idle, fetch, wait := func() {}, func() { w.consume(at, 1) }, func() { w.log.Wait(&waiter, at.Offset) }
		got := []bool{usedBy(idle), usedBy(idle), usedBy(fetch), usedBy(wait), usedBy(idle)}
		if !slices.Equal(got, []bool{true, false, true, true, true}) {
			t.Errorf("used: %v", got)
		}
		w.close()
		if _, err := w.read(at, 1); woken != 21 || !errors.Is(err, offsetlog.ErrClosed) {
			t.Errorf("after Close: woken %d times, %v", woken, err)
		}
	})
}

func TestDeleteRecordsFreesLedgers(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		w.start()
		for range 3 {
			w.on(func() { w.topic.managed.Roll(func() {}) })
			w.produce(timedBatch(1, 2))
		}
		if _, err := w.deleteRecords(7); !errors.Is(err, offsetlog.ErrOutOfRange) {
			t.Errorf("beyond the end: %v", err)
		}
		if start, err := w.deleteRecords(3); start != 3 || err != nil || w.topic.managed.Stats().Entries != 2 {
			t.Errorf("start %d, %v, %d entries", start, err, w.topic.managed.Stats().Entries)
		}
		if start, err := w.deleteRecords(-1); start != 6 || err != nil {
			t.Errorf("start %d, %v", start, err)
		}
	})
}

func TestIdempotentProducers(t *testing.T) {
	a, b, c := sequencedBatch(1, 0, 0, 2), sequencedBatch(2, 3, 0, 1), sequencedBatch(1, 0, 2, 3)
	for name, change := range map[string]func(w *kafkaWorld){
		"nothing": func(*kafkaWorld) {},
		"kill": func(w *kafkaWorld) {
			w.crash()
			w.start()
		},
		"move": func(w *kafkaWorld) {
			w.close()
			w.start()
		},
		"trim": func(w *kafkaWorld) {
			w.truncate()
			w.crash()
			w.start()
			w.expectBounds(6, 6)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inKafkaWorld(t, func(w *kafkaWorld) {
				w.options.Dedup.Enabled = true
				w.start()
				w.expectAnswers("0 2", a, b)
				w.hold()
				w.expectAnswers("", c, c, a)
				w.release()
				w.expectAnswers("3 3 0")
				change(w)
				w.expectAnswers("0 2 3 sequence epoch 6", a, b, c, sequencedBatch(1, 0, 6, 1), sequencedBatch(2, 2, 1, 1),
					sequencedBatch(1, 0, 5, 1))
				if _, last, _ := w.producer(ProducerRequest{Name: "kafka", Sink: w.sink()}); last != -1 {
					t.Errorf("Pulsar's deduplication knows sequence id %d", last)
				}
				time.Sleep(idempotence.Expiry)
				w.close()
				w.start()
				w.expectAnswers("7", sequencedBatch(1, 0, 99, 1))
			})
		})
	}
}

func TestCheckpointsBoundTheReplay(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		w.start()
		w.on(func() { w.topic.kafka.offsets.entries = checkpointEntries - 2 })
		for sequence := range int32(3) {
			w.produce(sequencedBatch(1, 0, sequence, 1))
		}
		w.crash()
		w.mustOpen()
		if replayed := w.topic.kafka.offsets.entries; replayed != 1 {
			t.Errorf("%d entries replayed", replayed)
		}
		w.connect()
		w.expectAnswers("0 2", sequencedBatch(1, 0, 0, 1), sequencedBatch(1, 0, 2, 1))
	})
}

func TestKillBetweenAppendAndAnswer(t *testing.T) {
	inKafkaWorld(t, func(w *kafkaWorld) {
		w.start()
		group := w.topic.managed.Stats().Current.Group
		w.cluster.LoseAcks(group, true)
		w.expectAnswers("", sequencedBatch(1, 0, 0, 2))
		w.on(w.topic.managed.SaveCheckpoint)
		w.crash()
		w.cluster.LoseAcks(group, false)
		w.start()
		w.expectBounds(0, 2)
		w.expectAnswers("0 2", sequencedBatch(1, 0, 0, 2), sequencedBatch(1, 0, 2, 1))
	})
}

func TestSubscriptionsGetKafkaBatchesConverted(t *testing.T) {
	for _, kind := range []subscription.Type{
		subscription.Exclusive, subscription.Failover, subscription.Shared, subscription.KeyShared,
	} {
		inKafkaWorld(t, func(w *kafkaWorld) {
			w.start()
			w.produce(timedBatch(1, 2))
			time.Sleep(time.Minute)
			second := time.Now()
			w.produce(timedBatch(3, 4, 5))
			sink := w.sink()
			request := subscription.Request{Subscription: "s", Type: kind, Durable: true, Start: ledger.Earliest, Sink: sink}
			delivered := func(c *subscription.Consumer) (got string) {
				w.flow(c, 100)
				time.Sleep(time.Minute)
				synctest.Wait()
				for _, d := range sink.order {
					var md entryformat.Metadata
					if !entryformat.ParseMetadata(d.Entry.Payload.Data, &md) || entryformat.IsKafkaEntry(d.Entry.Payload.Data) {
						t.Fatal("the entry is not converted")
					}
					got += fmt.Sprintf("key %s: %d of %d; ", md.PartitionKey, d.Messages, md.NumMessages)
				}
				sink.order = nil
				return got
			}
			c := w.mustSubscribe(request)
			got, last := delivered(c), subscription.LastMessage{}
			w.exec(c.Executor(), func() { c.LastMessage(func(m subscription.LastMessage, _ error) { last = m }) })
			err := w.ack(c, subscription.AckRequest{Positions: []ledger.Position{last.Position}, AckSets: [][]int64{{0b100}}})
			w.closeConsumer(c)
			got += delivered(w.mustSubscribe(request))
			if want := "key 1: 2 of 2; key 3: 3 of 3; key 1: 2 of 2; key 3: 1 of 3; "; got != want || last.BatchIndex != 2 {
				t.Errorf("%v: %s last index %d", kind, got, last.BatchIndex)
			}
			var at ledger.Position
			w.on(func() {
				w.topic.finder.FindTime(second.UnixMilli(), func(p ledger.Position, e error) { at, err = p, cmp.Or(err, e) })
			})
			if at != last.Position || err != nil {
				t.Errorf("by time: %v, %v", at, err)
			}
		})
	}
}
