package kafkabatch

import (
	"math/rand/v2"
	"slices"
	"testing"

	"geminga/pkg/testkit/kafkatest"
)

func TestTheQuickCheckAcceptsOnlyWhatTheFullOneDoes(t *testing.T) {
	if batch := kafkatest.Batch(sample(), nil); !plainlySound(batch[headerSize:], 4) {
		t.Error("an ordinary batch needs the full check")
	}
	batch, random, accepted := kafkatest.Batch(sample()[1:], nil), rand.New(rand.NewPCG(1, 2)), 0
	h := HeaderOf(batch)
	for range 200_000 {
		body := slices.Clone(batch[headerSize : len(batch)-random.IntN(2)*random.IntN(8)])
		for range 1 + random.IntN(3) {
			body[random.IntN(len(body))] = byte(random.Uint32() >> (24 + random.IntN(8)))
		}
		if !plainlySound(body, h.Records) {
			continue
		}
		accepted++
		if err := eachRecord(&h, body, func(Record) {}); err != nil {
			t.Fatalf("%x: %v", body, err)
		}
	}
	if accepted == 0 {
		t.Error("no changed batch was compared")
	}
}
