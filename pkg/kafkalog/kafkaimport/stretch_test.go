package kafkaimport

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/testkit/kafkatest"
)

func TestRandomCompactedBatchesBecomeRunsWithTheSameRecords(t *testing.T) {
	var checker kafkabatch.Checker
	for seed := range uint64(20) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		s, keep := Stretch{Source: "a/b", After: rnd.Int64N(3) * 40}, []int{0, 30, 95, 100}[seed%4]
		var want, got []kafkatest.Record
		for range 3 {
			first := s.Until + rnd.Int64N(3)
			s.Until = first + 100 + rnd.Int64N(100)
			var records []kafkatest.Record
			for offset := first; offset < s.Until; offset++ {
				if rnd.IntN(100) >= keep {
					continue
				}
				records = append(records, kafkatest.Record{
					Offset: offset, Timestamp: rnd.Int64N(1 << 40), Value: bytes.Repeat([]byte{byte(offset)}, 1+rnd.IntN(90)),
					Headers: []kmsg.Header{{Key: "null"}},
				})
				if offset >= s.After {
					want = append(want, records[len(records)-1])
				}
			}
			codec := func(b *kmsg.RecordBatch) { b.Attributes = int16(seed % 5) }
			s.Batches = append(s.Batches, Batch{Data: kafkatest.Stored(first, s.Until, records, codec)})
		}
		for s.After < s.Until {
			decoded, decodeErr := Decode(s.Encode())
			checked, err := decoded.Check(&checker, rnd.IntN(9000))
			if decodeErr != nil || err != nil || checked.Until <= s.After {
				t.Fatal(seed, decodeErr, err, checked.Until)
			}
			for _, run := range checked.Runs {
				b, records, err := kafkatest.Read(run.Data)
				if err != nil || b.NumRecords != b.LastOffsetDelta+1 || b.MaxTimestamp != run.Latest {
					t.Fatalf("seed %d: %v in %+v", seed, err, b)
				}
				got = append(got, records...)
			}
			s.After = checked.Until
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("seed %d: the %d records differ from the %d that were sent", seed, len(got), len(want))
		}
	}
}

func TestAStretchIsNoBatch(t *testing.T) {
	s := Stretch{Source: "a/b", Until: 1, Batches: []Batch{{Data: kafkatest.Marker(0, 1, true)}}}
	encoded := s.Encode()
	if _, err := kafkabatch.Check(encoded); err == nil {
		t.Error("a broker that knows no stretches would store it")
	}
	for n := range encoded {
		if _, err := Decode(encoded[:n]); err == nil && n != fixedSize+len(s.Source) {
			t.Errorf("its first %d bytes pass", n)
		}
	}
}
