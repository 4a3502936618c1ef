package kafkabatch

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/testkit/kafkatest"
)

const inflateLittle = 512 << 10

// ordinary returns records of 1,000 bytes that compress to about a third, as JSON does.
func ordinary(n int) []kafkatest.Record {
	random, records := rand.New(rand.NewPCG(1, 2)), make([]kafkatest.Record, n)
	for i := range records {
		r := &records[i]
		r.Timestamp, r.Key = int64(1000+i), []byte("key")
		for len(r.Value) < 1000 {
			r.Value = fmt.Appendf(r.Value, `{"sensor":"s-%d","value":%d},`, random.IntN(100), random.IntN(1e6))
		}
	}
	return records
}

// withBody returns a batch of three records that has other bytes in their place.
func withBody(codec Codec, body []byte) []byte {
	batch := slices.Concat(kafkatest.Batch(ordinary(3), nil)[:headerSize], body)
	batch[atAttributes+1] = byte(codec)
	return kafkatest.Seal(batch)
}

// Kafka 4.4 refuses each of these batches too.
func TestTheCheckerRefusesWhatConsumersCouldNotRead(t *testing.T) {
	var checker Checker
	refuses := func(what string, batch []byte) {
		t.Helper()
		if _, err := checker.Check(batch, Rules{}, MaxInflated); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s, codec %d: %v", what, HeaderOf(batch).Codec, err)
		}
	}
	for codec := range Zstd + 1 {
		counted := func(n int32) []byte {
			return kafkatest.Batch(ordinary(3), func(b *kmsg.RecordBatch) {
				b.Attributes, b.NumRecords, b.LastOffsetDelta = int16(codec), n, n-1
			})
		}
		good := counted(3)
		for cut := 1; cut <= len(good)-headerSize; cut += 1 + cut/10 {
			refuses(fmt.Sprint(cut, " bytes are cut off"), kafkatest.Seal(slices.Clone(good[:len(good)-cut])))
		}
		refuses("three records count as one", counted(1))
		refuses("three records count as four", counted(4))
		if _, err := checker.Check(good, Rules{}, MaxInflated); err != nil {
			t.Errorf("codec %d, after the damaged batches: %v", codec, err)
		}
	}
	records := kafkatest.Batch(ordinary(3), nil)[headerSize:]
	framed := func(records []byte, options ...lz4.Option) []byte {
		var out bytes.Buffer
		w := lz4.NewWriter(&out)
		if err := errors.Join(w.Apply(options...), writeAndClose(w, records)); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	refuses("S2 in place of Snappy", withBody(Snappy, s2.EncodeBest(nil, records)))
	refuses("LZ4's legacy format", withBody(LZ4, framed(records, lz4.LegacyOption(true))))
	refuses("two frames of LZ4", withBody(LZ4, slices.Concat(framed(records[:50]), framed(records[50:]))))
	whole := withBody(LZ4, framed(records, lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(records)))))
	if _, err := checker.Check(whole, Rules{}, MaxInflated); err != nil {
		t.Errorf("LZ4 with all options: %v", err)
	}
}

// A stream of level 22 announces a window of 128 MiB, however small it is.
func TestZstdOfTheHighestLevelIsValid(t *testing.T) {
	records := kafkatest.Batch(ordinary(3), nil)[headerSize:]
	const window128MiB, lastRawBlock = (27 - 10) << 3, 1
	block := len(records)<<3 | lastRawBlock
	frame := append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, window128MiB, byte(block), byte(block >> 8), byte(block >> 16)}, records...)
	var header zstd.Header
	if err := header.Decode(frame); err != nil || header.WindowSize != 128<<20 {
		t.Fatal(header, err)
	}
	batch, n := withBody(Zstd, frame), 0
	if _, err := new(Checker).Check(batch, Rules{}, inflateLittle); err != nil {
		t.Error(err)
	}
	if err := Records(batch, func(Record) { n++ }); err != nil || n != 3 {
		t.Error(n, err)
	}
}

func TestTheCheckerInflatesNoMoreThanItMay(t *testing.T) {
	for codec := Gzip; codec <= Zstd; codec++ {
		var checker Checker
		batch := kafkatest.Batch(ordinary(1000), withCodec(codec))
		for _, limit := range []int{0, inflateLittle, MaxInflated, inflateLittle} {
			checked, err := checker.Check(batch, Rules{}, limit)
			tooFar := errors.Is(err, ErrInflatesTooFar)
			if tooFar != (limit < MaxInflated) || !tooFar && (err != nil || checked.Inflated < 1e6) {
				t.Errorf("codec %d, limit %d: inflated %d, %v", codec, limit, checked.Inflated, err)
			}
		}
	}
}

func TestTheCheckerAppliesATopicsRules(t *testing.T) {
	keyless, timeless := ordinary(3), ordinary(3)
	keyless[1].Key, timeless[1].Timestamp = nil, -1
	for codec := range Zstd + 1 {
		for _, c := range []struct {
			records []kafkatest.Record
			rules   Rules
			want    error
		}{
			{ordinary(3), Rules{NeedsKeys: true, LimitsTimes: true, Earliest: 1000, Latest: 1002}, nil},
			{keyless, Rules{}, nil},
			{keyless, Rules{NeedsKeys: true}, ErrNoKey},
			{ordinary(3), Rules{LimitsTimes: true, Earliest: 1001, Latest: 1002}, ErrTimestamp},
			{ordinary(3), Rules{LimitsTimes: true, Earliest: 1000, Latest: 1001}, ErrTimestamp},
			{timeless, Rules{LimitsTimes: true, Earliest: 1000, Latest: 1002}, nil},
		} {
			if _, err := new(Checker).Check(kafkatest.Batch(c.records, withCodec(codec)), c.rules, MaxInflated); !errors.Is(err, c.want) {
				t.Errorf("codec %d, %+v: %v, want %v", codec, c.rules, err, c.want)
			}
		}
	}
}

func TestAStoredBatchHasTheTopicsCodecAndItsTrueTime(t *testing.T) {
	for from := range Zstd + 1 {
		for to := range Zstd + 1 {
			sent := kafkatest.Batch(ordinary(3), func(b *kmsg.RecordBatch) {
				b.Attributes, b.MaxTimestamp = int16(from)|appendTimeBit, 1000
			})
			checked, err := new(Checker).Check(sent, Rules{Recompresses: true, Codec: to}, MaxInflated)
			if err != nil {
				t.Fatal(err)
			}
			stored, _ := checked.ToStore(sent)
			b, got, err := kafkatest.Read(stored)
			if err != nil || b.Attributes != int16(to) || b.MaxTimestamp != 1002 || got[1].Timestamp != 1001 ||
				!bytes.Equal(got[2].Value, ordinary(3)[2].Value) {
				t.Errorf("from codec %d to %d: attributes %d, largest timestamp %d, %v", from, to, b.Attributes, b.MaxTimestamp, err)
			}
		}
	}
}

// BenchmarkChecker counts the bytes of the inflated records, in batches of 16 KiB.
func BenchmarkChecker(b *testing.B) {
	for codec, name := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		b.Run(name, func(b *testing.B) {
			var checker Checker
			batch := kafkatest.Batch(ordinary(16), withCodec(Codec(codec)))
			b.SetBytes(int64(len(kafkatest.Batch(ordinary(16), nil))))
			b.ReportAllocs()
			for b.Loop() {
				if _, err := checker.Check(batch, Rules{}, inflateLittle); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
