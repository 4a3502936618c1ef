package entryformat

import (
	"fmt"
	"strings"
	"testing"

	"geminga/rpc/pulsarpb"

	"google.golang.org/protobuf/proto"
)

func testMetadata() *pulsarpb.MessageMetadata {
	return &pulsarpb.MessageMetadata{
		ProducerName: proto.String("standalone-1-2"), SequenceId: proto.Uint64(41),
		PublishTime: proto.Uint64(1700000000000), PartitionKey: proto.String("key-7"),
	}
}

func TestMetadataPeek(t *testing.T) {
	full := &pulsarpb.MessageMetadata{
		ProducerName: proto.String("p"), SequenceId: proto.Uint64(9), PublishTime: proto.Uint64(8),
		Properties:       []*pulsarpb.KeyValue{{Key: proto.String("a"), Value: proto.String("b")}},
		PartitionKey:     proto.String("k"),
		Compression:      pulsarpb.CompressionType_ZSTD.Enum(),
		UncompressedSize: proto.Uint32(100), NumMessagesInBatch: proto.Int32(1), EventTime: proto.Uint64(7),
		OrderingKey: []byte("o"), DeliverAtTime: proto.Int64(6), MarkerType: proto.Int32(5),
		TxnidLeastBits: proto.Uint64(4), TxnidMostBits: proto.Uint64(3), HighestSequenceId: proto.Uint64(12),
		Uuid: proto.String("u"), NumChunksFromMsg: proto.Int32(2), ChunkId: proto.Int32(1), PartitionKeyB64Encoded: proto.Bool(true),
		EncryptionKeys: []*pulsarpb.EncryptionKeys{{Key: proto.String("e"), Value: []byte("v")}},
	}
	b, err := proto.Marshal(full)
	if err != nil {
		t.Fatal(err)
	}
	var m Metadata
	if err := m.Parse(b); err != nil {
		t.Fatal(err)
	}
	comparePeek(t, &m, full)
	if !m.Batch || !m.InTxn || !m.IsMarker || !m.Encrypted {
		t.Errorf("%+v", m)
	}
	b, _ = proto.Marshal(testMetadata())
	if err := m.Parse(b); err != nil || m.Batch || m.NumMessages != 1 {
		t.Errorf("%+v, %v", m, err)
	}
}

func comparePeek(t *testing.T, m *Metadata, p *pulsarpb.MessageMetadata) {
	t.Helper()
	same := string(m.ProducerName) == p.GetProducerName() && m.SequenceID == p.GetSequenceId() &&
		m.PublishTime == p.GetPublishTime() && string(m.PartitionKey) == p.GetPartitionKey() &&
		(m.PartitionKey == nil) == (p.PartitionKey == nil) && string(m.OrderingKey) == string(p.GetOrderingKey()) &&
		m.Compression == p.GetCompression() && m.UncompressedSize == p.GetUncompressedSize() &&
		m.NumMessages == p.GetNumMessagesInBatch() && m.Batch == (p.NumMessagesInBatch != nil) &&
		m.EventTime == p.GetEventTime() && m.DeliverAt == p.GetDeliverAtTime() && m.Marker == p.GetMarkerType() &&
		m.TxnLeast == p.GetTxnidLeastBits() && m.TxnMost == p.GetTxnidMostBits() &&
		m.HighestSequenceID == p.GetHighestSequenceId() && string(m.UUID) == p.GetUuid() &&
		m.Chunks == p.GetNumChunksFromMsg() && m.ChunkID == p.GetChunkId() && m.KeyBase64 == p.GetPartitionKeyB64Encoded()
	if !same {
		t.Fatalf("peek %+v\nof %v", m, p)
	}
}

func TestChecksumCoversEverything(t *testing.T) {
	section, err := AppendSection(nil, testMetadata(), []byte("hello"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range section {
		for bit := range 8 {
			broken := append([]byte(nil), section...)
			broken[i] ^= 1 << bit
			var s Section
			if err := s.Parse(broken); err != nil {
				continue
			}
			if s.HasChecksum && s.Verify() == nil {
				t.Errorf("flip of bit %d in byte %d goes unnoticed", bit, i)
			}
		}
	}
}

func TestSectionForms(t *testing.T) {
	section, _ := AppendSection(nil, testMetadata(), []byte("x"))
	entry, _ := proto.Marshal(&pulsarpb.BrokerEntryMetadata{Index: proto.Uint64(7)})
	withBroker := append([]byte{0x0e, 0x02, 0, 0, 0, byte(len(entry))}, entry...)
	for name, b := range map[string][]byte{
		"plain":         section[magicSize+lengthSize:],
		"checksum":      section,
		"broker":        append(append([]byte(nil), withBroker...), section...),
		"broker, plain": append(append([]byte(nil), withBroker...), section[magicSize+lengthSize:]...),
	} {
		var s Section
		if err := s.Parse(b); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if s.Verify() != nil || string(s.Body) != "x" || (s.BrokerEntry != nil) != strings.Contains(name, "broker") {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

func BenchmarkMetadata(b *testing.B) {
	meta, _ := proto.Marshal(testMetadata())
	b.Run("by=hand", func(b *testing.B) {
		b.ReportAllocs()
		var m Metadata
		for b.Loop() {
			_ = m.Parse(meta)
		}
	})
	b.Run("by=generated", func(b *testing.B) {
		b.ReportAllocs()
		var m pulsarpb.MessageMetadata
		for b.Loop() {
			_ = proto.Unmarshal(meta, &m)
		}
	})
}

func BenchmarkVerify(b *testing.B) {
	for _, size := range []int{128, 1024, 65536} {
		b.Run(fmt.Sprintf("size=%d", size), func(b *testing.B) {
			section, _ := AppendSection(nil, testMetadata(), make([]byte, size))
			b.SetBytes(int64(size))
			b.ReportAllocs()
			var s Section
			for b.Loop() {
				if s.Parse(section) != nil || s.Verify() != nil {
					b.Fatal("refused")
				}
			}
		})
	}
}

// Parse skips nested messages, so it may accept more than the generated code; what both accept must be the same.
func FuzzMetadata(f *testing.F) {
	meta, _ := proto.Marshal(testMetadata())
	f.Add(meta)
	f.Fuzz(func(t *testing.T, body []byte) {
		var m Metadata
		var p pulsarpb.MessageMetadata
		err := m.Parse(body)
		if proto.Unmarshal(body, &p) == nil {
			if err != nil {
				t.Fatalf("Parse refuses: %v", err)
			}
			comparePeek(t, &m, &p)
		}
	})
}
