package pulsar_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// sectionFrame is a SEND that claims some number of messages.
func sectionFrame(t *testing.T, claimed int32, section []byte) []byte {
	t.Helper()
	b, err := protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEND.Enum(),
		Send: &pulsarpb.CommandSend{ProducerId: proto.Uint64(1), SequenceId: proto.Uint64(0), NumMessages: &claimed},
	}, section)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func section(t *testing.T, md *pulsarpb.MessageMetadata, body string) []byte {
	t.Helper()
	md.ProducerName, md.SequenceId, md.PublishTime = proto.String("p"), proto.Uint64(0), proto.Uint64(1)
	b, err := entryformat.AppendSection(nil, md, []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Only the metadata's number of messages counts, and only one that the entry can hold is taken: others end the
// connection before anything is stored.
func TestNumberOfMessages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		for i, x := range []struct {
			claimed, batch int32
			size           uint32
			ok             bool
		}{
			{claimed: 1, batch: 4, ok: true}, {claimed: -5, batch: 4, ok: true}, {claimed: 1<<31 - 1, batch: 1, ok: true},
			{claimed: 5, batch: 5}, {claimed: 1, batch: 0}, {claimed: 1, batch: -1}, {claimed: 1, batch: 1<<31 - 1},
			{claimed: 1, batch: 100, size: 600, ok: true}, {claimed: 1, batch: 101, size: 600},
		} {
			p := brokertest.Connect(t, s)
			p.Producer(brokertest.Name(i), 1, "")
			p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(i), Name: "sub", Id: 1, Kind: pulsarpb.CommandSubscribe_Shared})
			md := &pulsarpb.MessageMetadata{NumMessagesInBatch: &x.batch}
			if x.size > 0 {
				md.UncompressedSize = &x.size
			}
			p.Write(sectionFrame(t, x.claimed, section(t, md, "4 messages of 6 bytes...")))
			if !x.ok {
				p.Closed()
				continue
			}
			p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
			p.Flow(1, uint32(x.batch)+1)
			p.Receive()
			st, err := s.TopicStats(t.Context(), brokertest.Name(i))
			if err != nil {
				t.Fatal(err)
			}
			c := st.Subscriptions["sub"].Consumers[0]
			if c.AvailablePermits != 1 || c.UnackedMessages != int64(x.batch) || st.MsgInCounter != int64(x.batch) {
				t.Errorf("%+v: %d permits, %d unacknowledged, %d in", x, c.AvailablePermits, c.UnackedMessages, st.MsgInCounter)
			}
		}
	})
}

// A message that is no batch is one, whatever the command says.
func TestNumberOfMessagesOfOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		p.Write(sectionFrame(t, 1<<30, section(t, &pulsarpb.MessageMetadata{}, "x")))
		p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
		if st, err := s.TopicStats(t.Context(), brokertest.Name(1)); err != nil || st.MsgInCounter != 1 {
			t.Errorf("%d messages (%v)", st.MsgInCounter, err)
		}
	})
}

// A name that is too long is refused, and not cut: two that were cut would be one. The connection goes on.
func TestLongNames(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Lookup(brokertest.Name(1))
		long := strings.Repeat("n", serving.MaxClientName)
		if got := p.Fails(brokertest.ProducerCommand(brokertest.Name(1), 1, *p.Id(),
			long+"1")); got.GetError() != pulsarpb.ServerError_NotAllowedError || !strings.Contains(got.GetMessage(), "1001 bytes") {
			t.Errorf("%v", got)
		}
		sub := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "sub", Id: 1}.Command(p.Id())
		sub.Subscribe.ConsumerName = proto.String(long + "1")
		if got := p.Fails(sub); got.GetError() != pulsarpb.ServerError_NotAllowedError ||
			!strings.Contains(got.GetMessage(), "1001 bytes") {
			t.Errorf("%v", got)
		}
		if got := p.Producer(brokertest.Name(1), 1, long).GetProducerName(); got != long {
			t.Errorf("%d bytes", len(got))
		}
	})
}

// What the broker stores in front of entries goes to clients that announce that they can read it, if that is switched on,
// and to nobody else. What producers have sent arrives as it was.
func TestBrokerEntryMetadata(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, exposed := range []bool{true, false} {
			s, _ := brokertest.Start(t, func(o *brokertest.Options) {
				o.Topic.AppendIndex, o.Topic.AppendBrokerTimestamp, o.Pulsar.ExposeBrokerEntryMetadata = true, true, exposed
			})
			p := brokertest.Connect(t, s)
			p.Producer(brokertest.Name(1), 1, "")
			var sent [][]byte
			for i := range 3 {
				sent = append(sent, section(t, &pulsarpb.MessageMetadata{}, fmt.Sprint("body ", i)))
				p.Write(sectionFrame(t, 1, sent[i]))
				p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
			}
			for _, announced := range []bool{true, false} {
				c := brokertest.Dial(t, s)
				c.Send(&pulsarpb.BaseCommand{
					Type: pulsarpb.BaseCommand_CONNECT.Enum(),
					Connect: &pulsarpb.CommandConnect{
						ClientVersion: proto.String("test"), ProtocolVersion: proto.Int32(protocol.Version),
						FeatureFlags: &pulsarpb.FeatureFlags{SupportsBrokerEntryMetadata: &announced},
					},
				})
				c.Expect(pulsarpb.BaseCommand_CONNECTED)
				c.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: fmt.Sprint(announced), Id: 1})
				c.Flow(1, 3)
				for i := range sent {
					_, got := c.ExpectPayload(pulsarpb.BaseCommand_MESSAGE)
					if !bytes.Equal(entryformat.CutBrokerEntry(got), sent[i]) {
						t.Errorf("message %d was changed: %x", i, got)
					}
					var cut entryformat.Section
					if err := cut.Parse(got); err != nil {
						t.Fatal(err)
					}
					if (cut.BrokerEntry != nil) != (announced && exposed) {
						t.Errorf("exposed %t, announced %t: %x", exposed, announced, cut.BrokerEntry)
					}
					var e entryformat.BrokerEntry
					if err := e.Parse(cut.BrokerEntry); err != nil || cut.BrokerEntry != nil && (e.Index != uint64(i) || e.Timestamp == 0) {
						t.Errorf("message %d: %+v (%v)", i, e, err)
					}
				}
			}
			p.Write(sectionFrame(t, 1,
				append(entryformat.AppendBrokerEntry(nil, entryformat.BrokerEntry{Index: 9, HasIndex: true}), sent[0]...)))
			p.Closed()
		}
	})
}
