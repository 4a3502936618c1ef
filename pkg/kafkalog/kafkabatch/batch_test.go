package kafkabatch

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy/xerial"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/seeds"
	"geminga/rpc/pulsarpb"
)

func sample() []kafkatest.Record {
	return []kafkatest.Record{
		{Offset: 40, Timestamp: 1000, Key: []byte("k"), Value: bytes.Repeat([]byte("value"), 20_000)},
		{Offset: 41, Timestamp: 3000, Key: []byte{0xff, 0}, Value: []byte{}},
		{
			Offset: 42, Timestamp: 900, Key: []byte{}, Headers: []kmsg.Header{
				{Key: "a", Value: []byte("1")}, {Key: "a", Value: []byte("é")},
			},
		},
		{Offset: 43, Timestamp: 2000, Value: []byte("no key")},
	}
}

func withCodec(c Codec) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) { b.Attributes = int16(c) }
}

func entryOf(batch []byte) []byte {
	return AppendEntry(nil, batch, Stamp{BaseOffset: 40, Now: 5000, LatestTime: 3000, LeaderEpoch: 7})
}

// text tells null from empty.
func text(records []kafkatest.Record) (s string) {
	for _, r := range records {
		s += fmt.Sprintf("%d %d %#v %t %q %q\n", r.Offset, r.Timestamp, r.Key, r.Value == nil, r.Value, r.Headers)
	}
	return s
}

func expectFetched(t *testing.T, entry []byte, offsets int32, want []kafkatest.Record) kmsg.RecordBatch {
	t.Helper()
	fetched := AppendFetched([]byte("before"), entry)
	b, got, err := kafkatest.Read(bytes.TrimPrefix(fetched, []byte("before")))
	if err != nil || b.FirstOffset != 40 || b.LastOffsetDelta != offsets-1 || text(got) != text(want) {
		t.Fatalf("%v, offset %d+%d, epoch %d:\n%.300s\nwant\n%.300s", err, b.FirstOffset, b.LastOffsetDelta, b.PartitionLeaderEpoch,
			text(got), text(want))
	}
	return b
}

func TestCheck(t *testing.T) {
	good := kafkatest.Batch(sample(), nil)
	changed := func(change func(*kmsg.RecordBatch)) []byte { return kafkatest.Batch(sample(), change) }
	flipped := slices.Clone(good)
	flipped[100] ^= 1
	for name, c := range map[string]struct {
		batch []byte
		want  error
	}{
		"good":          {good, nil},
		"nothing":       {nil, ErrInvalid},
		"half a header": {good[:30], ErrCorrupt},
		"cut":           {good[:len(good)-1], ErrCorrupt},
		"flipped":       {flipped, ErrCorrupt},
		"two":           {slices.Concat(good, good), ErrInvalid},
		"version 1":     {changed(func(b *kmsg.RecordBatch) { b.Magic = 1 }), ErrOldFormat},
		"codec 5":       {changed(withCodec(5)), ErrCodec},
		"control":       {changed(func(b *kmsg.RecordBatch) { b.Attributes = 0x20 }), ErrInvalid},
		"base offset":   {changed(func(b *kmsg.RecordBatch) { b.FirstOffset = 1 }), ErrInvalid},
		"count":         {changed(func(b *kmsg.RecordBatch) { b.Attributes, b.NumRecords = 1, 5 }), ErrInvalid},
		"huge count": {
			changed(func(b *kmsg.RecordBatch) { b.Attributes, b.NumRecords, b.LastOffsetDelta = 1, 1<<30, 1<<30-1 }), ErrInvalid,
		},
		"fewer records": {changed(func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 5, 4 }), ErrInvalid},
		"more records":  {changed(func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 3, 2 }), ErrInvalid},
		"no sequence":   {changed(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch = 1, 0 }), ErrInvalid},
	} {
		if _, err := Check(c.batch); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestCheckStoreAndFetchDoNotAllocate(t *testing.T) {
	batch := kafkatest.Batch(sample(), nil)
	room := make([]byte, 0, len(batch)+EntryOverhead)
	if n := testing.AllocsPerRun(10, func() {
		_, err := Check(batch)
		stamp := Stamp{BaseOffset: 1 << 62, Now: 1 << 62, LatestTime: LatestTime(batch, 0)}
		if _, ok := Stored(AppendEntry(room, batch, stamp)); err != nil || !ok {
			t.Fatal(err, ok)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestAppendTimeReplacesTheTimestamps(t *testing.T) {
	want := sample()
	for i := range want {
		want[i].Timestamp = 5000
	}
	entry := AppendEntry(nil, kafkatest.Batch(sample(), nil), Stamp{BaseOffset: 40, Now: 5000, LeaderEpoch: 7, AppendTime: true})
	expectFetched(t, entry, 4, want)
	expectFetched(t, ToPulsar(entry, 0), 4, want)
}

// pulsarMessages decodes an entry with the generated code, as Pulsar's Go client does.
func pulsarMessages(t *testing.T, entry []byte) (meta *pulsarpb.MessageMetadata, messages []string) {
	t.Helper()
	var s entryformat.Section
	meta = &pulsarpb.MessageMetadata{}
	if err := errors.Join(s.Parse(entry), s.Verify(), proto.Unmarshal(s.Metadata, meta)); err != nil {
		t.Fatal(err)
	}
	body, err := entryformat.Decompress(meta.GetCompression(), s.Body, meta.GetUncompressedSize())
	for err == nil && meta.NumMessagesInBatch != nil && len(body) > 0 {
		head, rest, _ := cutSized(body)
		var m pulsarpb.SingleMessageMetadata
		err = proto.Unmarshal(head, &m)
		key, properties := "none", ""
		if m.PartitionKey != nil {
			key = fmt.Sprintf("%q/%t", *m.PartitionKey, m.GetPartitionKeyB64Encoded())
		}
		for _, p := range m.Properties {
			properties += fmt.Sprintf(" %s=%q", p.GetKey(), p.GetValue())
		}
		line := fmt.Sprintf("%s %d %d null=%t%s", key, m.GetEventTime(), m.GetPayloadSize(), m.GetNullValue(), properties)
		if m.GetCompactedOut() {
			line = "out"
		}
		messages, body = append(messages, line), rest[m.GetPayloadSize():]
	}
	if err != nil {
		t.Fatal(err)
	}
	return meta, messages
}

func TestEveryCodecToPulsarAndBack(t *testing.T) {
	want := []string{
		`"k"/false 1000 100000 null=false`, `"/wA="/true 3000 0 null=false`, `""/false 900 0 null=true a="1" a="é"`,
		`none 2000 6 null=false`,
	}
	framed := kafkatest.Batch(sample(), func(b *kmsg.RecordBatch) { b.Records = xerial.Encode(nil, b.Records) })
	framed[atAttributes+1] = byte(Snappy)
	batches := [][]byte{kafkatest.Seal(framed)}
	for c := range Zstd + 1 {
		batches = append(batches, kafkatest.Batch(sample(), withCodec(c)))
	}
	for _, batch := range batches {
		entry := entryOf(batch)
		expectFetched(t, entry, 4, sample())
		if stored, _ := Stored(entry); !bytes.Equal(stored[atMagic:], batch[atMagic:]) {
			t.Error("the batch is not stored as it came")
		}
		meta, got := pulsarMessages(t, ToPulsar(entry, 0))
		if !slices.Equal(got, want) || meta.GetPartitionKey() != "k" || meta.GetNumMessagesInBatch() != 4 ||
			meta.GetPublishTime() != 5000 {
			t.Errorf("codec %d: %v %q", HeaderOf(batch).Codec, meta, got)
		}
		expectFetched(t, ToPulsar(entry, 0), 4, sample())

		thinned, err := Filter(entry, func(r Record) bool { return r.Index%2 == 0 })
		if err != nil {
			t.Fatal(err)
		}
		left := []kafkatest.Record{sample()[0], sample()[2]}
		if b := expectFetched(t, thinned, 4, left); b.MaxTimestamp != 1000 || Codec(b.Attributes) != HeaderOf(batch).Codec {
			t.Errorf("filtered: largest timestamp %d, attributes %d", b.MaxTimestamp, b.Attributes)
		}
		if _, got := pulsarMessages(t, ToPulsar(thinned, 0)); !slices.Equal(got, []string{want[0], "out", want[2], "out"}) {
			t.Errorf("filtered: %q", got)
		}
		expectFetched(t, ToPulsar(thinned, 0), 4, left)
	}
}

func pulsarEntry(meta *pulsarpb.MessageMetadata, body []byte) []byte {
	meta.ProducerName, meta.SequenceId, meta.PublishTime = new("p"), new(uint64(0)), new(uint64(77))
	prefix := entryformat.AppendBrokerEntry(nil, entryformat.BrokerEntry{
		Index: uint64(39 + meta.GetNumMessagesInBatch()), HasIndex: true,
	})
	entry, _ := entryformat.AppendSection(prefix, meta, body)
	return entry
}

func TestSingleMessagesOfPulsar(t *testing.T) {
	type meta = pulsarpb.MessageMetadata
	type record = kafkatest.Record
	value := []byte("v")
	for _, c := range []struct {
		meta *meta
		body []byte
		want record
	}{
		{&meta{}, nil, record{Timestamp: 77, Value: []byte{}}},
		{&meta{NullValue: new(true), PartitionKey: new("")}, nil, record{Timestamp: 77, Key: []byte{}}},
		{
			&meta{
				PartitionKey: new("YQ=="), PartitionKeyB64Encoded: new(false),
			}, value, record{Timestamp: 77, Key: []byte("YQ=="), Value: value},
		},
		{
			&meta{
				PartitionKey: new("YQ=="), PartitionKeyB64Encoded: new(true),
			}, value, record{Timestamp: 77, Key: []byte("a"), Value: value},
		},
		{&meta{OrderingKey: []byte("o"), EventTime: new(uint64(5))}, value, record{Timestamp: 5, Key: []byte("o"), Value: value}},
		{
			&meta{Properties: []*pulsarpb.KeyValue{{Key: new("a"), Value: new("")}}}, value,
			record{Timestamp: 77, Value: value, Headers: []kmsg.Header{{Key: "a"}}},
		},
	} {
		c.want.Offset = 40
		expectFetched(t, pulsarEntry(c.meta, c.body), 1, []record{c.want})
	}
	for kind := range pulsarpb.CompressionType_SNAPPY + 1 {
		for _, value := range [][]byte{value, make([]byte, 2<<20)} {
			body, _ := entryformat.Compress(kind, value)
			entry := pulsarEntry(&meta{Compression: &kind, UncompressedSize: new(uint32(len(value)))}, body)
			b := expectFetched(t, entry, 1, []record{{Offset: 40, Timestamp: 77, Value: value}})
			if kind != pulsarpb.CompressionType_NONE && b.Length > 1<<20 {
				t.Errorf("%s: %d bytes", kind, b.Length)
			}
		}
	}
}

func TestWhatCannotBeConvertedArrivesAsItIs(t *testing.T) {
	type meta = pulsarpb.MessageMetadata
	zstd, three := pulsarpb.CompressionType_ZSTD.Enum(), new(int32(3))
	keys := []*pulsarpb.EncryptionKeys{{Key: new("k"), Value: []byte("v")}}
	for _, c := range []struct {
		meta   *meta
		reason string
	}{
		{&meta{EncryptionKeys: keys}, "encrypted"},
		{&meta{EncryptionKeys: keys, NumMessagesInBatch: three}, "encrypted"},
		{&meta{EncryptionKeys: keys, NumChunksFromMsg: three}, "encrypted"},
		{&meta{NumChunksFromMsg: three, ChunkId: new(int32(2))}, "does not have all others"},
		{&meta{NumChunksFromMsg: three, TotalChunkMsgSize: new(int32(MaxInflated + 1))}, "chunk 1 of 3, and the message has more than"},
		{&meta{NumMessagesInBatch: three}, "malformed"},
		{&meta{NumMessagesInBatch: three, Compression: zstd, UncompressedSize: new(uint32(100))}, "malformed"},
		{&meta{Compression: zstd, UncompressedSize: new(uint32(MaxInflated + 1))}, "more than"},
	} {
		c.meta.PartitionKey = new("key")
		_, got, err := kafkatest.Read(AppendFetched(nil, pulsarEntry(c.meta, []byte("some bytes"))))
		if err != nil || len(got) != 1 || len(got[0].Headers) != 2 {
			t.Fatalf("%s: %v, %v", c.reason, got, err)
		}
		r, stored := got[0], &meta{}
		if r.Offset != 39+int64(c.meta.GetNumMessagesInBatch()) || string(r.Key) != "key" || string(r.Value) != "some bytes" {
			t.Errorf("%s: %+v", c.reason, r)
		}
		if h := r.Headers[0]; h.Key != UnconvertedHeader || !strings.Contains(string(h.Value), c.reason) {
			t.Errorf("the header %s is %q, want %q", h.Key, h.Value, c.reason)
		}
		if proto.Unmarshal(r.Headers[1].Value, stored) != nil || !proto.Equal(stored, c.meta) {
			t.Errorf("%s: the metadata is %v", c.reason, stored)
		}
	}
}

func TestHeadersThatAreNoTextBecomeBase64(t *testing.T) {
	headers := []kmsg.Header{
		{Key: "id", Value: []byte{0, 0, 1, 0x90, 0xff}}, {Key: "text", Value: []byte("é")}, {Key: "id", Value: []byte("a")},
		{Key: "bad\xff", Value: []byte("v")},
	}
	converted := ToPulsar(entryOf(kafkatest.Batch([]kafkatest.Record{{Value: []byte("v"), Headers: headers}}, nil)), 0)
	_, got, err := kafkatest.Read(AppendFetched(nil, converted))
	if err != nil {
		t.Fatal(err)
	}
	var properties string
	for _, h := range got[0].Headers {
		properties += " " + h.Key + "=" + string(h.Value)
	}
	if want := ` id=AAABkP8= text=é id=YQ== bad` + "\uFFFD" + `=v kafka.base64=["id"]`; properties != want {
		t.Errorf("the properties are%s, want%s", properties, want)
	}
}

func TestInflatingHasALimit(t *testing.T) {
	records := []kafkatest.Record{{Value: make([]byte, MaxInflated)}}
	for _, codec := range []Codec{Snappy, LZ4, Zstd} {
		entry := entryOf(kafkatest.Batch(records, withCodec(codec)))
		batch, _ := Stored(entry)
		converted := ToPulsar(entry, 0)
		meta, _ := pulsarMessages(t, converted)
		if len(meta.Properties) != 1 || !strings.Contains(meta.Properties[0].GetValue(), "too large") ||
			!bytes.HasSuffix(converted, batch) {
			t.Errorf("codec %d: %v", codec, meta)
		}
	}
}

// decodeEverything must not panic, and what it converts must be readable.
func decodeEverything(t *testing.T, b []byte) {
	if len(b) >= headerSize {
		batch := kafkatest.Seal(slices.Clone(b))
		_, _ = new(Checker).Check(batch, Rules{}, inflateLittle)
		if _, err := Check(batch); err == nil {
			LatestTime(batch, 0)
			entry := entryOf(batch)
			pulsarMessages(t, ToPulsar(entry, 0))
			Timestamps(entry, 0, func(int64, int64) {})
			splitAll(entry)
			WithBase64Keys(ToPulsar(entry, 0))
			_, _ = Filter(entry, func(r Record) bool { return r.Key != nil })
		}
	}
	entry := append(entryformat.AppendBrokerEntry(nil, entryformat.BrokerEntry{Index: 1 << 40, HasIndex: true}), b...)
	splitAll(entry)
	if fetched := AppendFetched(nil, entry); fetched != nil {
		if _, _, err := kafkatest.Read(fetched); err != nil {
			t.Fatalf("%x: %v", b, err)
		}
	}
}

func fuzzSeeds() (seeds [][]byte) {
	for c := range Zstd + 1 {
		batch := kafkatest.Batch(sample()[1:], withCodec(c))
		seeds = append(seeds, batch, entryformat.CutBrokerEntry(ToPulsar(entryOf(batch), 0)))
	}
	return seeds
}

func FuzzDecoders(f *testing.F) {
	for _, seed := range fuzzSeeds() {
		f.Add(seed)
	}
	f.Fuzz(decodeEverything)
}

func TestDamagedInput(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, seed := range fuzzSeeds() {
		for range seeds.Share(500) {
			b := slices.Clone(seed[:len(seed)-random.IntN(2)*random.IntN(8)])
			for range 1 + random.IntN(3) {
				b[random.IntN(len(b))] = byte(random.Uint32())
			}
			decodeEverything(t, b)
		}
	}
}

func TestTheChecksumOfAnEntryFollowsFromThatOfItsBatch(t *testing.T) {
	for _, size := range []int{5000, 1 << 16, 1<<24 + 77} {
		batch := kafkatest.Batch([]kafkatest.Record{{Value: bytes.Repeat([]byte("abc"), size/3)}}, nil)
		for _, stamp := range []Stamp{{}, {BaseOffset: 40, Now: 5000, LeaderEpoch: 7, AppendTime: true}} {
			entry := AppendEntry(nil, batch, stamp)
			if got, want := EntryChecksum(entry, len(batch)), crc32.Checksum(entry, castagnoli); got != want {
				t.Errorf("%d bytes with %+v: %08x, want %08x", size, stamp, got, want)
			}
		}
	}
}
