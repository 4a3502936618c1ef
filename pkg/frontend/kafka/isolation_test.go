package kafka_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/topicstats"
	"geminga/pkg/transactions/txn"
)

const partitionName = "persistent://public/default/t-partition-0"

// isolationRig has one partition, a client of each protocol, and plays the coordinator.
type isolationRig struct {
	*rig
	c      *kafkatest.Client
	pulsar *brokertest.Peer
	name   naming.TopicName

	mu        sync.Mutex
	open      map[int64]txn.ID // by producer id; 0 is Pulsar's producer
	sequences map[int64]int32
	lastID    uint64
}

func startIsolation(t *testing.T) *isolationRig {
	r := &isolationRig{
		rig: start(t), name: brokertest.Parse(t, partitionName), open: map[int64]txn.ID{}, sequences: map[int64]int32{},
	}
	r.AnswerForCoordinators(func(q txn.Question) txn.Answer {
		r.mu.Lock()
		defer r.mu.Unlock()
		if id, ok := r.open[q.Producer.ID]; q.Producer.Kafka && ok {
			return txn.Answer{State: txn.Open, ID: id}
		} else if !q.Producer.Kafka {
			return txn.Answer{State: txn.Open, ID: q.ID}
		}
		return txn.Answer{State: map[int64]txn.State{98: txn.Fenced, 99: txn.NotAdded}[q.Producer.ID]}
	})
	r.c = r.dialWith("t")
	r.connectPulsar()
	return r
}

func (r *isolationRig) connectPulsar() {
	r.pulsar = brokertest.Connect(r.t.(*testing.T), r.Broker)
	r.pulsar.Producer(partitionName, 1, "")
}

func transactional(producer int64, sequence int32, value string) []byte {
	return kafkatest.Batch([]kafkatest.Record{{Timestamp: 1000, Key: []byte(value[:1]), Value: []byte(value)}},
		func(b *kmsg.RecordBatch) {
			b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence = 0x10, producer, 0, sequence
		})
}

// write adds a value, whose first letter is its key, to a producer's transaction. It begins one if need be.
func (r *isolationRig) write(producer int64, value string) {
	r.t.Helper()
	r.mu.Lock()
	if _, ok := r.open[producer]; !ok {
		r.lastID++
		r.open[producer] = txn.ID{Least: r.lastID}
	}
	id := r.open[producer]
	r.mu.Unlock()
	if producer == 0 {
		r.pulsar.PublishIn(id, value[:1], value)
	} else if code := produce(r.c, "t", transactional(producer, r.sequences[producer], value)).ErrorCode; code != 0 {
		r.t.Fatalf("error %d", code)
	}
	r.sequences[producer]++
}

func (r *isolationRig) end(producer int64, commit bool) {
	r.mu.Lock()
	e := txn.End{ID: r.open[producer], Commit: commit, Producer: txn.Producer{Kafka: producer != 0, ID: producer}}
	delete(r.open, producer)
	r.mu.Unlock()
	brokertest.Steps(r.t, r.Topics.EndTransaction(r.t.Context(), r.name, "", e), nil)
}

func committedFetch(offset int64, maxBytes int32) *kmsg.FetchRequest {
	req := fetchRequest(offset, "t")
	req.IsolationLevel, req.Topics[0].Partitions[0].PartitionMaxBytes = 1, maxBytes
	return req
}

// readCommitted reads to the last stable offset, and drops aborted batches as Java's client does.
func (r *isolationRig) readCommitted(offset int64, maxBytes int32) (values []string) {
	r.t.Helper()
	for {
		p := kafkatest.Call[*kmsg.FetchResponse](r.c, committedFetch(offset, maxBytes)).Topics[0].Partitions[0]
		if p.ErrorCode != 0 || len(p.RecordBatches) == 0 && offset < p.LastStableOffset {
			r.t.Fatalf("offset %d: %+v", offset, p)
		} else if len(p.RecordBatches) == 0 {
			return values
		}
		dropping, aborted := map[int64]bool{}, p.AbortedTransactions
		for batches := p.RecordBatches; len(batches) > 0; {
			size := 12 + int(binary.BigEndian.Uint32(batches[8:]))
			b, records, err := kafkatest.Read(batches[:size])
			if batches, offset = batches[size:], b.FirstOffset+int64(b.LastOffsetDelta)+1; err != nil || offset > p.LastStableOffset {
				r.t.Fatalf("a batch ends at %d, the last stable offset is %d: %v", offset, p.LastStableOffset, err)
			}
			for ; len(aborted) > 0 && aborted[0].FirstOffset < offset; aborted = aborted[1:] {
				dropping[aborted[0].ProducerID] = true
			}
			switch control := b.Attributes&0x20 != 0; {
			case control && records[0].Key[3] == 0:
				delete(dropping, b.ProducerID)
			case !control && !dropping[b.ProducerID] && len(records) > 0:
				values = append(values, string(records[0].Value))
			}
		}
	}
}

func (r *isolationRig) expectCommitted(want ...string) {
	r.t.Helper()
	if got := r.readCommitted(0, 1<<20); !slices.Equal(got, want) {
		r.t.Fatalf("read %q, want %q", got, want)
	}
}

func TestRandomTransactionsOfBothProtocolsInFetch(t *testing.T) {
	type written struct {
		producer        int64
		value           string
		offset          int64
		ended, wasTaken bool
	}
	r, rnd := startIsolation(t), rand.New(rand.NewPCG(1, 0))
	var log []written
	for offset := range int64(150) {
		producer := rnd.Int64N(3)
		if _, open := r.open[producer]; open && rnd.IntN(2) == 0 {
			commit := rnd.IntN(2) == 0
			r.end(producer, commit)
			for i := range log {
				if w := &log[i]; w.producer == producer && !w.ended {
					w.ended, w.wasTaken = true, commit
				}
			}
		} else {
			log = append(log, written{producer: producer, value: fmt.Sprint("v", offset), offset: offset})
			r.write(producer, log[len(log)-1].value)
		}
		from := max(0, offset-rnd.Int64N(20))
		var want []string
		for i := 0; i < len(log) && log[i].ended; i++ {
			if log[i].wasTaken && log[i].offset >= from {
				want = append(want, log[i].value)
			}
		}
		if got := r.readCommitted(from, 1+rnd.Int32N(600)); !slices.Equal(got, want) {
			t.Fatalf("from offset %d of %d: read %q, want %q", from, offset, got, want)
		}
	}
}

func TestOpenTransactionInKafkasRequests(t *testing.T) {
	r := startIsolation(t)
	produce(r.c, "t", batchWith(func(b *kmsg.RecordBatch) { b.FirstTimestamp, b.MaxTimestamp = 5, 5 }, "plain"))
	r.write(1, "open")
	r.write(0, "aborted")
	r.end(0, false)
	brokertest.Steps(t, r.Services().Topics.Unload(t.Context(), r.name), nil)
	r.c = r.dial()

	if p := fetch(r.c, "t", 0); listed(t, p.RecordBatches) != " 0=plain 1=open 2=aborted" || p.LastStableOffset != 1 ||
		p.HighWatermark != 4 {
		t.Errorf("read_uncommitted gets%s, and the offsets %d and %d", listed(t, p.RecordBatches), p.LastStableOffset, p.HighWatermark)
	}
	for _, c := range [][3]int64{{0, -1, 4}, {1, -1, 1}, {0, 1000, 1}, {1, 1000, -1}, {1, -2, 0}} {
		req := &kmsg.ListOffsetsRequest{Version: 7, IsolationLevel: int8(c[0]), Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: c[1]}}},
		}}
		if got := kafkatest.Call[*kmsg.ListOffsetsResponse](r.c, req).Topics[0].Partitions[0].Offset; got != c[2] {
			t.Errorf("isolation level %d, time %d: offset %d, want %d", c[0], c[1], got, c[2])
		}
	}
	expectStart := func(want int64) {
		t.Helper()
		req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0, 7}}}}
		got := kafkatest.Call[*kmsg.DescribeProducersResponse](r.c, req).Topics[0].Partitions
		if p := got[0].ActiveProducers; len(p) != 1 || p[0].ProducerID != 1 || p[0].LastSequence != 0 ||
			p[0].CurrentTxnStartOffset != want || got[1].ErrorCode != 3 {
			t.Errorf("producers %+v, want a transaction from %d", got, want)
		}
	}
	expectStart(1)

	waiting, req := r.dial(), committedFetch(1, 1<<20)
	req.MaxWaitMillis = 30_000
	answered := make(chan *kmsg.FetchResponse)
	go func() { answered <- kafkatest.Call[*kmsg.FetchResponse](waiting, req) }()
	r.end(1, true)
	if p := (<-answered).Topics[0].Partitions[0]; p.LastStableOffset != 5 || len(p.RecordBatches) == 0 {
		t.Errorf("the waiting Fetch got %+v", p)
	}
	expectStart(-1)
	r.expectCommitted("plain", "open")
	if st, err := r.Services().Topics.StatsOf(t.Context(), r.name, topicstats.Options{}); err != nil || st.EndOffset != 3 {
		t.Errorf("groups lag until offset %d, which counts markers: %v", st.EndOffset, err)
	}
}

func TestRefusedTransactionalBatches(t *testing.T) {
	r := startIsolation(t)
	r.write(1, "a")
	r.end(1, true)
	for producer, want := range map[int64]int16{1: 48, 98: 47, 99: 48, -1: 87} {
		if code := produce(r.c, "t", transactional(producer, 1, "late")).ErrorCode; code != want {
			t.Errorf("producer %d: error %d, want %d", producer, code, want)
		}
	}
	if p := fetch(r.c, "t", 0); p.HighWatermark != 2 || p.LastStableOffset != 2 {
		t.Errorf("the partition ends at %d and %d", p.LastStableOffset, p.HighWatermark)
	}
}
