package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

// Only Pulsar's Java client can send a key as bytes. ../clients/kafka-java/TwoProtocols.java has those cases.
func TestATombstoneRemovesTheOtherProtocolsValue(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t)
	s.createWith("t", "cleanup.policy=compact")
	s.write("t", "\xff\x00=binary", "text=Kafka's")
	s.send(pulsar.ProducerOptions{Topic: "t"},
		&pulsar.ProducerMessage{Key: "/wA="}, // the binary key, as Pulsar's consumers and table views see it
		&pulsar.ProducerMessage{Key: "text"},
		&pulsar.ProducerMessage{OrderingKey: "ordered", Payload: []byte("Pulsar's")},
	)
	testkit.AllSucceed(t, s.client().ProduceSync(s.ctx(), &kgo.Record{Topic: "t", Key: []byte("ordered")}).FirstErr())
	s.write("t", "last=1")
	if empty := s.readUntil("t", 6)[3]; empty.Value != nil {
		t.Error("Kafka's consumer does not get Pulsar's empty message as a tombstone")
	}
	s.compactNow("t-partition-0")
	s.wantRecords("6:last=1", slices.DeleteFunc(s.readUntil("t", 6), func(r *kgo.Record) bool { return r.Value == nil }))
}

func TestKeysCanReachPulsarsConsumersInBase64(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t)
	s.createWith("t", "geminga.pulsar.key.encoding=base64")
	s.write("t", "a=1")
	options := pulsar.ReaderOptions{Topic: "t-partition-0", StartMessageID: pulsar.EarliestMessageID()}
	reader := testkit.Must[pulsar.Reader](t)(s.pulsarClient().CreateReader(options))
	m := testkit.Must[pulsar.Message](t)(reader.Next(s.ctx()))
	if got := strings.Join([]string{m.Key(), m.OrderingKey(), string(m.Payload())}, " "); got != "YQ== a 1" {
		t.Errorf("the key, the ordering key and the value are %s", got)
	}
}
