package messaging

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/crypto"
	"google.golang.org/protobuf/proto"

	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// rawProducer sends what the Go client cannot: the frames of Java's client, of a wrong clock, and of Pulsar's replicator.
type rawProducer struct {
	t    *testing.T
	conn *torture.Client
	name string
}

func newRawProducer(t *testing.T, url, topic, name string) *rawProducer {
	t.Helper()
	conn := testkit.Must[*torture.Client](t)(torture.Join(strings.TrimPrefix(url, "pulsar://"), ""))
	t.Cleanup(func() { conn.Close() })
	testkit.Must[*pulsarpb.BaseCommand](t)(conn.Ask(torture.Lookup(topic), pulsarpb.BaseCommand_LOOKUP_RESPONSE))
	frame := testkit.Must[[]byte](t)(protocol.AppendCommand(nil, &pulsarpb.BaseCommand{
		Type:     pulsarpb.BaseCommand_PRODUCER.Enum(),
		Producer: &pulsarpb.CommandProducer{Topic: &topic, ProducerId: new(uint64(1)), RequestId: new(uint64(2)), ProducerName: &name},
	}))
	testkit.Must[*pulsarpb.BaseCommand](t)(conn.Ask(frame, pulsarpb.BaseCommand_PRODUCER_SUCCESS))
	return &rawProducer{t, conn, name}
}

// send waits for the receipt, which must repeat the sequence ids.
func (p *rawProducer) send(m *pulsarpb.MessageMetadata, body []byte) {
	p.t.Helper()
	m.ProducerName, m.PublishTime = cmp.Or(m.ProducerName, &p.name), cmp.Or(m.PublishTime, new(uint64(time.Now().UnixMilli())))
	send := &pulsarpb.CommandSend{
		ProducerId: new(uint64(1)), SequenceId: m.SequenceId, HighestSequenceId: m.HighestSequenceId,
		NumMessages: m.NumMessagesInBatch, Marker: new(m.MarkerType != nil),
	}
	section := testkit.Must[[]byte](p.t)(entryformat.AppendSection(nil, m, body))
	frame := testkit.Must[[]byte](p.t)(protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEND.Enum(), Send: send,
	}, section))
	r := testkit.Must[*pulsarpb.BaseCommand](p.t)(p.conn.Ask(frame, pulsarpb.BaseCommand_SEND_RECEIPT)).SendReceipt
	if r.GetSequenceId() != m.GetSequenceId() || r.GetHighestSequenceId() != m.GetHighestSequenceId() {
		p.t.Fatalf("the receipt of %v is %v", send, r)
	}
}

// holds reads the topic for as long as it says that it has more.
func (b *backlogCase) holds(want string) {
	b.Helper()
	decryption := &pulsar.MessageDecryptionInfo{KeyReader: crypto.NewFileKeyReader("", ""), MessageCrypto: sealer{}}
	reader := testkit.Must[pulsar.Reader](b.T)(b.client.CreateReader(pulsar.ReaderOptions{
		Topic: b.topic, StartMessageID: pulsar.EarliestMessageID(), Decryption: decryption,
	}))
	defer reader.Close()
	var got []string
	for reader.HasNext() {
		got = append(got, string(testkit.Must[pulsar.Message](b.T)(reader.Next(b.ctx)).Payload()))
	}
	if strings.Join(got, " ") != want {
		b.Errorf("%s holds %q instead of %s", b.topic, got, want)
	}
}

func TestOverlappingBatchesAreStored(t *testing.T) {
	t.Parallel()
	b, url := inStandalone(t, "brokerDeduplicationEnabled=true")
	java := newRawProducer(t, url, b.topic, "java")
	for _, ids := range [][2]uint64{{6, 8}, {7, 10}, {7, 10}} {
		var body []byte
		for id := ids[0]; id <= ids[1]; id++ {
			text := fmt.Sprint(id)
			head := testkit.Must[[]byte](t)(proto.Marshal(&pulsarpb.SingleMessageMetadata{
				PayloadSize: new(int32(len(text))), SequenceId: &id,
			}))
			body = append(append(binary.BigEndian.AppendUint32(body, uint32(len(head))), head...), text...)
		}
		java.send(&pulsarpb.MessageMetadata{
			SequenceId: &ids[0], HighestSequenceId: &ids[1], NumMessagesInBatch: new(int32(ids[1] - ids[0] + 1)),
		}, body)
	}
	b.holds("6 7 8 7 8 9 10")

	b.topic += "-go"
	batch := func(ids ...int64) {
		p := testkit.Must[pulsar.Producer](t)(b.client.CreateProducer(pulsar.ProducerOptions{
			Topic: b.topic, Name: "go", BatchingMaxPublishDelay: time.Hour,
		}))
		defer p.Close()
		for _, id := range ids {
			p.SendAsync(b.ctx, &pulsar.ProducerMessage{
				Payload: fmt.Append(nil, id), SequenceID: &id,
			}, func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
		}
		if err := p.FlushWithCtx(b.ctx); err != nil {
			t.Fatal(err)
		}
	}
	batch(10, 20)
	batch(10, 20, 30)
	b.killAndRestart()
	batch(10, 20, 30)
	b.call("PUT", "/unload", "")
	batch(10, 20, 30)
	batch(10, 20, 40)
	b.holds("10 20 10 20 30 10 20 40")
}

func TestMessagesThatPulsarReplicates(t *testing.T) {
	t.Parallel()
	b, url := inStandalone(t, "brokerDeduplicationEnabled=true")
	subscribeAndLeave(t, b.client, b.topic, "s")
	replicator, entry := newRawProducer(t, url, b.topic, "pulsar.repl.west-->standalone"), 0
	replicate := func(m *pulsarpb.MessageMetadata, body string) {
		m.ReplicatedFrom = new("west")
		m.Properties = []*pulsarpb.KeyValue{{Key: new("__MSG_PROP_REPL_SOURCE_POSITION"), Value: new(fmt.Sprint("7:", entry))}}
		replicator.send(m, []byte(body))
		entry++
	}
	for _, producer := range []string{"a", "b"} {
		for i := range uint64(5) {
			replicate(&pulsarpb.MessageMetadata{ProducerName: &producer, SequenceId: &i}, fmt.Sprint(producer, i))
		}
		replicate(&pulsarpb.MessageMetadata{
			ProducerName: new("pulsar.marker"), SequenceId: new(uint64(0)), MarkerType: new(int32(10)),
		}, "\n\x02id\x12\x04west")
	}
	b.holds("a0 a1 a2 a3 a4 b0 b1 b2 b3 b4")
	b.shows("GET", "/backlog", `"messageBacklog":10,`, 1)

	b.killAndRestart()
	newRawProducer(t, url, b.topic, "a").send(&pulsarpb.MessageMetadata{SequenceId: new(uint64(0))}, []byte("local"))
	b.holds("a0 a1 a2 a3 a4 b0 b1 b2 b3 b4 local")
}
