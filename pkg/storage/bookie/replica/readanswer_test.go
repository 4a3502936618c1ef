package replica

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/bookiepb"
)

func TestReadAnswerGathersRunsInOrder(t *testing.T) {
	const runs, first = 1000, 7
	for name, c := range map[string]struct {
		shareEvery int
		disk       time.Duration
		messages   int // the first run goes alone
	}{
		"small runs":  {runs + 1, 0, 1 + 2},
		"some shared": {100, 0, 1 + 20},
		"slow disk":   {runs + 1, gatherTime / 2, 1 + runs/2},
	} {
		bubble.Test(t, func(t *testing.T) {
			var sent []*bookiepb.ReadBody
			var want [][]byte
			a := readAnswer{next: first, send: func(b *bookiepb.ReadBody) error {
				if b.Owner != nil {
					b.Owner.Retain()
				}
				sent = append(sent, b)
				return nil
			}}
			random := rand.New(rand.NewPCG(1, 2))
			for i := 1; i <= runs; i++ {
				<-time.After(c.disk)
				entry := ledger.AppendEntry(nil, bytes.Repeat([]byte{byte(i)}, random.IntN(80)))
				want = append(want, entry, entry)
				if i%c.shareEvery == 0 {
					a.share(bytes.Repeat(entry, 2), 2, nil)
				} else {
					a.add(bytes.Repeat(entry, 2), 2)
				}
			}
			a.flush()
			at := 0
			for _, b := range sent {
				if b.First != int64(first+at) || !bytes.Equal(b.Entries, bytes.Join(want[at:at+int(b.Count)], nil)) {
					t.Fatalf("%s: wrong message of %d entries from %d, after %d", name, b.Count, b.First, at)
				}
				at += int(b.Count)
			}
			if at != len(want) || len(sent) != c.messages {
				t.Errorf("%s: %d entries in %d messages", name, at, len(sent))
			}
		})
	}
}
