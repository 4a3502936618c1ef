package kafkabatch

import (
	"fmt"
	"slices"
	"testing"

	"geminga/pkg/testkit/kafkatest"
	"geminga/rpc/pulsarpb"
)

// splitAll returns the key and the entry of each message.
func splitAll(entry []byte) (keys []string, entries [][]byte) {
	var s Splitter
	s.LatestTime(entry)
	for opened := s.Open(entry); opened && s.Next(); {
		keys, entries = append(keys, fmt.Sprintf("%#v", s.Key())), append(entries, slices.Clone(s.Entry()))
	}
	return keys, entries
}

func TestSplitMessagesAreThoseOfTheirBatch(t *testing.T) {
	for c := range Zstd + 1 {
		records := sample()
		if c == Zstd {
			records[0].Value = make([]byte, compressAbove+1)
		}
		stored := entryOf(kafkatest.Batch(records, withCodec(c)))
		thinned, err := Filter(stored, func(r Record) bool { return r.Index != 2 })
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range [][]byte{thinned, ToPulsar(thinned, 0)} {
			_, want := pulsarMessages(t, ToPulsar(thinned, 0))
			keys, entries := splitAll(entry)
			if wantKeys := []string{"[]byte{0x6b}", "[]byte{0xff, 0x0}", "[]byte(nil)"}; !slices.Equal(keys, wantKeys) {
				t.Fatalf("codec %d: keys %v, want %v", c, keys, wantKeys)
			}
			for i, index := range []int{0, 1, 3} {
				meta, got := pulsarMessages(t, entries[i])
				first, next, _ := Offsets(entries[i])
				if !slices.Equal(got, want[index:index+1]) || first != int64(40+index) || next != first+1 || meta.GetPublishTime() != 5000 {
					t.Errorf("codec %d: message %d is %q at offset %d, with %v", c, index, got, first, meta)
				}
				if len(entries[i]) > compressAbove {
					t.Errorf("codec %d: message %d has grown to %d bytes", c, index, len(entries[i]))
				}
			}
			if latest := new(Splitter).LatestTime(entry); latest != 3000 {
				t.Errorf("codec %d: the latest time is %d", c, latest)
			}
		}
	}
}

func TestKeysInBase64(t *testing.T) {
	entry := WithBase64Keys(ToPulsar(entryOf(kafkatest.Batch(sample(), nil)), 0))
	_, got := pulsarMessages(t, entry)
	want := []string{
		`"aw=="/true 1000 100000 null=false`, `"/wA="/true 3000 0 null=false`, `""/true 900 0 null=true a="1" a="é"`,
		`none 2000 6 null=false`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	expectFetched(t, entry, 4, sample())
}

func TestAnEmptyMessageIsATombstoneOnlyOnACompactedTopic(t *testing.T) {
	for _, c := range []struct {
		key             *string
		compacted, null bool
	}{{new("k"), true, true}, {new("k"), false, false}, {nil, true, false}} {
		entry := pulsarEntry(&pulsarpb.MessageMetadata{PartitionKey: c.key}, nil)
		_, got, err := kafkatest.Read(Conversion{Compacted: c.compacted}.AppendFetched(nil, entry))
		if err != nil || (got[0].Value == nil) != c.null {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}
