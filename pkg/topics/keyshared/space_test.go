package keyshared

import (
	"math/rand/v2"
	"testing"
)

func TestKeyIndexFindsWhatTheSearchFinds(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	owners := []*consumer{nil, {}, {}, {}}
	var index index[consumer]
	for _, longest := range []int32{1, 7, keysInPart, 1000, Hashes, 1 << 30} {
		var spans space[consumer]
		for end := rnd.Int32N(longest); end < Hashes; end += 1 + rnd.Int32N(longest) {
			spans = spans.add(end, owners[rnd.IntN(len(owners))])
		}
		index.build(spans)
		for h := range Hashes {
			if index.owner(spans, Hash(h)) != spans.owner(Hash(h)) {
				t.Fatalf("hash %d among %d spans", h, len(spans))
			}
		}
	}
}
