package kafkabatch

import (
	"math/rand/v2"
	"slices"
	"testing"

	"geminga/pkg/testkit/kafkatest"
)

func TestTheQuickCheckAcceptsOnlyWhatTheFullOneDoes(t *testing.T) {
	if _, ok := checkRecordsQuickly(&Header{Records: 4}, kafkatest.Batch(sample(), nil)[headerSize:]); !ok {
		t.Error("an ordinary batch needs the full check")
	}
	batch, random, accepted := kafkatest.Batch(sample()[1:], nil), rand.New(rand.NewPCG(1, 2)), 0
	h := HeaderOf(batch)
	for range 200_000 {
		body := slices.Clone(batch[headerSize : len(batch)-random.IntN(2)*random.IntN(8)])
		for range 1 + random.IntN(3) {
			body[random.IntN(len(body))] = byte(random.Uint32() >> (24 + random.IntN(8)))
		}
		quick, ok := checkRecordsQuickly(&h, body)
		if !ok {
			continue
		}
		accepted++
		full := noRecords()
		if err := eachRecord(&h, body, func(r Record) { full.add(r.Timestamp, r.Key == nil) }); err != nil || full != quick {
			t.Fatalf("%x: %v; found %+v, want %+v", body, err, quick, full)
		}
	}
	if accepted == 0 {
		t.Error("no changed batch was compared")
	}
}
