package serving_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/serving"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/topic"
)

const tombstoneRetention = 30 * time.Minute

// kafkaTopic is a topic beside a model of what Kafka's consumers get.
type kafkaTopic struct {
	*compactedTopic
	topic.Sink // only Receipts and CloseProducer are called

	loaded      *serving.Loaded
	log         *offsetlog.Log
	producer    *topic.Producer
	records     []kafkatest.Record
	end         int64
	last        ledger.Position
	compactedAt map[int64]time.Time // first, by offset
}

func (k *kafkaTopic) Receipts(rs []topic.Receipt) { k.last = rs[len(rs)-1].Position }
func (*kafkaTopic) CloseProducer(uint64)          {}

func onKafkaTopic(t *testing.T, seed uint64, test func(*kafkaTopic)) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Ledger.MaxEntriesPerLedger, o.Ledger.MinRolloverTime, o.Ledger.RetentionTime = 5, time.Nanosecond, 0
		o.Topic.Offsets, o.KeepAliveInterval = true, 1000*time.Hour
	}, func(g *brokertest.Stage) {
		compacts := &policy.KafkaTopic{NeedsKeys: true, TombstoneMillis: new(tombstoneRetention.Milliseconds())}
		setPolicies(g, policy.Policies{CompactionThreshold: new(int64(1 << 40)), Kafka: compacts})
		c := &compactedTopic{Stage: g, rnd: rand.New(rand.NewPCG(seed, 0)), name: brokertest.Parse(t, brokertest.Name(1))}
		k := &kafkaTopic{compactedTopic: c, compactedAt: map[int64]time.Time{}}
		k.connect()
		test(k)
	})
}

func (k *kafkaTopic) on(f func(*topic.Topic)) {
	k.loaded.Exec.PostFunc(func() { f(k.loaded.Topic) })
	synctest.Wait()
}

func (k *kafkaTopic) connect() {
	k.loaded = k.Broker.Topics.Serving(k.name.String())
	k.on(func(t *topic.Topic) {
		t.Kafka().OpenOffsets(func(log *offsetlog.Log, _ error) {
			t.Producers().Add(topic.ProducerRequest{Kafka: true, Sink: k}, func(p *topic.Producer, _ int64, _ error) {
				k.log, k.producer = log, p
			})
		})
	})
}

func (k *kafkaTopic) produce(records ...kafkatest.Record) {
	time.Sleep(time.Millisecond)
	for i := range records {
		records[i].Offset, records[i].Timestamp = k.end, k.end
		k.end++
	}
	k.records = append(k.records, records...)
	batch := kafkatest.Batch(records, func(b *kmsg.RecordBatch) { b.Attributes = int16(k.rnd.IntN(5)) })
	k.on(func(t *topic.Topic) {
		t.Publish([]topic.Message{{Producer: k.producer, Payload: ledger.Payload{Data: batch}}}, time.Now())
	})
}

func (k *kafkaTopic) produceSome() {
	records := make([]kafkatest.Record, 1+k.rnd.IntN(4))
	for i := range records {
		records[i].Key = fmt.Append(nil, k.rnd.IntN(20))
		records[i].Value = [][]byte{nil, {}, []byte("a"), []byte("b")}[k.rnd.IntN(4)]
	}
	k.produce(records...)
}

func (k *kafkaTopic) compact() {
	latest, now := map[string]int64{}, time.Now()
	for _, r := range k.records {
		latest[string(r.Key)] = r.Offset
		if k.compactedAt[r.Offset].IsZero() {
			k.compactedAt[r.Offset] = now
		}
	}
	k.records = slices.DeleteFunc(k.records, func(r kafkatest.Record) bool {
		return latest[string(r.Key)] != r.Offset || r.Value == nil && now.Sub(k.compactedAt[r.Offset]) > tombstoneRetention
	})
	k.compactedTopic.compact()
}

// fetch expects the model's records from a position on, and to get to the end.
func (k *kafkaTopic) fetch(at offsetlog.Position) offsetlog.Position {
	k.T.Helper()
	want := slices.DeleteFunc(slices.Clone(k.records), func(r kafkatest.Record) bool { return r.Offset < at.Offset })
	var got []kafkatest.Record
	for next := at.Offset; next < k.end; {
		var f offsetlog.Fetched
		var err error
		k.log.Read(at, k.rnd.IntN(500), false, func(fetched offsetlog.Fetched, e error) { f, err = fetched, e })
		synctest.Wait()
		if err != nil || len(f.Entries) == 0 || f.Start != 0 || f.End != k.end {
			k.T.Fatalf("offset %d of %d: %+v, %v", at.Offset, k.end, f, err)
		}
		for _, e := range f.Entries {
			b, records, err := kafkatest.Read(kafkabatch.AppendFetched(nil, e.Payload.Data))
			brokertest.Steps(k.T, err, nil)
			skipped := func(r kafkatest.Record) bool { return r.Offset < at.Offset || b.Attributes&kafkatest.ControlBit != 0 }
			got = append(got, slices.DeleteFunc(records, skipped)...)
			next = b.FirstOffset + int64(b.LastOffsetDelta) + 1
		}
		at = f.After(len(f.Entries))
		f.Release()
	}
	if !slices.EqualFunc(got, want, func(a, b kafkatest.Record) bool {
		return a.Offset == b.Offset && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) &&
			(a.Value == nil) == (b.Value == nil)
	}) {
		k.T.Fatalf("got %v, want %v", got, want)
	}
	return at
}

func TestCompactionOfKafkaBatches(t *testing.T) {
	for seed := range uint64(4) {
		onKafkaTopic(t, seed, func(k *kafkaTopic) {
			k.Broker.Topics.KeysPerRound(int(seed%2) * 3)
			var reader offsetlog.Position
			for range 150 {
				switch k.rnd.IntN(14) {
				case 0, 1:
					k.compact()
				case 2:
					k.reopen()
					k.connect()
				case 3:
					brokertest.Elapse(2 * tombstoneRetention)
					_ = k.Conn.SetDeadline(time.Now().Add(time.Hour))
				case 4:
					reader = k.fetch(reader)
				case 5:
					k.fetch(offsetlog.Position{Offset: k.rnd.Int64N(k.end + 1)})
				default:
					k.produceSome()
				}
			}
			k.compact()
			k.fetch(offsetlog.Position{})

			p := k.consumer(false)
			defer p.Conn.Close()
			for _, r := range k.records {
				k.want = append(k.want, keyValue{key: string(r.Key), value: string(r.Value)})
			}
			k.gets(p, 0)
		})
	}
}

func TestConsumersGetPastRecordsThatAreCompactedAway(t *testing.T) {
	onKafkaTopic(t, 0, func(k *kafkaTopic) {
		k.produce(kafkatest.Record{Key: []byte("k"), Value: []byte("v")}, kafkatest.Record{Key: []byte("k")})
		for _, left := range []int{1, 0} {
			k.compact()
			if len(k.records) != left {
				t.Fatalf("the model has %v", k.records)
			}
			k.fetch(offsetlog.Position{})
			brokertest.Elapse(2 * tombstoneRetention)
		}
	})
}

func TestCompactionRemovesOldKafkaBatchesIfAsked(t *testing.T) {
	onKafkaTopic(t, 0, func(k *kafkaTopic) {
		k.on(func(t *topic.Topic) { t.Configure(topic.Options{CompactedRetention: time.Hour, KafkaCompaction: true}) })
		for _, key := range []string{"old", "young"} {
			k.produce(kafkatest.Record{Key: []byte(key), Value: []byte("v")})
			brokertest.Elapse(40 * time.Minute)
		}
		k.compact()
		k.records = k.records[1:]
		k.fetch(offsetlog.Position{})
	})
}

func TestPeekConvertsAKafkaBatch(t *testing.T) {
	onKafkaTopic(t, 0, func(k *kafkaTopic) {
		k.produce(kafkatest.Record{Key: []byte("k"), Value: []byte("first")}, kafkatest.Record{Value: []byte("second")})
		e, err := k.Broker.Services().Messages.ReadEntry(k.T.Context(), k.name, int64(k.last.Ledger), int64(k.last.Entry))
		if err != nil || e.Metadata.GetPartitionKey() != "k" || e.Metadata.GetNumMessagesInBatch() != 2 ||
			!bytes.HasSuffix(e.Body, []byte("second")) {
			t.Errorf("%+v, %v", e, err)
		}
	})
}
