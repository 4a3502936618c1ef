package kafka

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/crypto"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func TestNoRecordIsHidden(t *testing.T) {
	t.Parallel()
	site := standaloneForGroups(t, hurried...)
	for name, check := range map[string]func(s *groupSite, topic string){
		"table-view":     (*groupSite).tableViewHidesNothing,
		"active-segment": (*groupSite).activeSegmentIsNotCompacted,
		"full-segment":   (*groupSite).fullSegmentsAreCompacted,
		"trimmed-view":   (*groupSite).tableViewLeavesNoGaps,
		"keyless":        (*groupSite).pulsarsKeylessMessagesStay,
		"internal-name":  (*groupSite).internalNameIsNoTopic,
		"chunks":         (*groupSite).chunksArriveAsOneRecord,
		"encrypted":      (*groupSite).encryptedArrivesAsItIs,
		"binary-header":  (*groupSite).binaryHeaderIsText,
	} {
		t.Run(name, func(t *testing.T) { check(site.in(t), name) })
	}
}

func (s *groupSite) compactNow(partition string) {
	s.t.Helper()
	s.rest("PUT", inDefault+partition+"/compaction", "")
	testkit.AwaitTrue(s.t, "the compaction", func() bool {
		return strings.Contains(s.rest("GET", inDefault+partition+"/compaction", ""), "SUCCESS")
	})
}

func (s *groupSite) tableViewHidesNothing(topic string) {
	s.createWith(topic, "cleanup.policy=delete")
	s.write(topic, "a=1", "no key", "a=2")
	s.compactNow(topic + "-partition-0")
	s.wantRecords("0:a=1 1:no key 2:a=2", s.readUntil(topic, 2))
	options := pulsar.ReaderOptions{Topic: topic + "-partition-0", StartMessageID: pulsar.EarliestMessageID(), ReadCompacted: true}
	reader := testkit.Must[pulsar.Reader](s.t)(s.pulsarClient().CreateReader(options))
	if first := testkit.Must[pulsar.Message](s.t)(reader.Next(s.ctx())); string(first.Payload()) == "1" {
		s.t.Error("Pulsar's reader of the compacted topic gets the old value")
	}
}

// When retention has taken the log, a consumer must be told so, and not get what the table view has kept.
func (s *groupSite) tableViewLeavesNoGaps(topic string) {
	s.createWith(topic, "cleanup.policy=delete", "retention.bytes=1")
	s.writeApart(topic, "a=1", "no key", "a=2")
	s.writeApart(topic, "b="+strings.Repeat("x", 600<<10), "c="+strings.Repeat("x", 600<<10))
	s.compactNow(topic + "-partition-0")
	s.awaitStart(topic, 3)
}

func (s *groupSite) pulsarsKeylessMessagesStay(topic string) {
	s.createWith(topic, "cleanup.policy=compact")
	s.write(topic, "a=1")
	s.send(pulsar.ProducerOptions{Topic: topic}, &pulsar.ProducerMessage{Payload: []byte("no key")})
	s.write(topic, "a=2")
	s.compactNow(topic + "-partition-0")
	s.wantRecords("1:no key 2:a=2", s.readUntil(topic, 2))
}

func (s *groupSite) internalNameIsNoTopic(string) {
	const name = "__consumer_offsets"
	s.rest("PUT", inDefault+name+"/partitions", "1")
	if found := testkit.Must[kadm.Metadata](s.t)(s.admin().Metadata(s.ctx(), name)).Topics[name]; found.Err == nil {
		s.t.Errorf("Metadata shows %+v", found)
	}
	s.write("public/default/"+name, "a")
}

func (s *groupSite) activeSegmentIsNotCompacted(topic string) {
	s.createWith(topic, "cleanup.policy=compact")
	s.write(topic, slices.Repeat([]string{"a=" + strings.Repeat("x", 512<<10)}, 40)...)
	s.awaitHousekeeping()
	if got := s.readUntil(topic, 39); len(got) != 40 {
		s.t.Errorf("read %s, want 40 records", shown(got))
	}
}

func (s *groupSite) fullSegmentsAreCompacted(topic string) {
	s.createWith(topic, "cleanup.policy=compact", "segment.bytes=1048576")
	s.write(topic, slices.Repeat([]string{"a=" + strings.Repeat("x", 100<<10)}, 35)...)
	testkit.AwaitTrue(s.t, "three segments to be compacted", func() bool { return len(s.readUntil(topic, 34)) <= 6 })
	if got := s.readUntil(topic, 34); len(got) < 4 {
		s.t.Errorf("read %s, which lacks records of the active segment", shown(got))
	}
}

func (s *groupSite) send(options pulsar.ProducerOptions, messages ...*pulsar.ProducerMessage) {
	s.t.Helper()
	producer := testkit.Must[pulsar.Producer](s.t)(s.pulsarClient().CreateProducer(options))
	defer producer.Close()
	for _, m := range messages {
		testkit.Must[pulsar.MessageID](s.t)(producer.Send(s.ctx(), m))
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

func (s *groupSite) chunksArriveAsOneRecord(topic string) {
	s.createWith(topic)
	large := randomBytes(12 << 20)
	for _, codec := range []pulsar.CompressionType{pulsar.NoCompression, pulsar.ZSTD} {
		options := pulsar.ProducerOptions{Topic: topic, EnableChunking: true, DisableBatching: true, CompressionType: codec}
		s.send(options, &pulsar.ProducerMessage{Key: "large", Payload: large}, &pulsar.ProducerMessage{Payload: []byte("small")})
	}
	_, end := s.bounds(topic)
	got := s.readUntil(topic, end-1)
	if len(got) != 4 || !bytes.Equal(got[0].Value, large) || !bytes.Equal(got[2].Value, large) || string(got[2].Key) != "large" {
		s.t.Errorf("read %q", shown(got))
	}
}

func header(r *kgo.Record, key string) string {
	for _, h := range r.Headers {
		if h.Key == key {
			return string(h.Value)
		}
	}
	return ""
}

func (s *groupSite) encryptedArrivesAsItIs(topic string) {
	s.createWith(topic)
	key, file := testkit.Must[*rsa.PrivateKey](s.t)(rsa.GenerateKey(rand.Reader, 2048)), filepath.Join(s.t.TempDir(), "public.pem")
	public := testkit.Must[[]byte](s.t)(x509.MarshalPKIXPublicKey(&key.PublicKey))
	testkit.AllSucceed(s.t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600))
	encryption := &pulsar.ProducerEncryptionInfo{KeyReader: crypto.NewFileKeyReader(file, ""), Keys: []string{"k"}}
	s.send(pulsar.ProducerOptions{Topic: topic, Encryption: encryption}, &pulsar.ProducerMessage{Payload: []byte("secret")})
	s.write(topic, "plain")
	got := s.readUntil(topic, 1)
	if len(got) != 2 || !strings.Contains(header(got[0], "pulsar.unconverted"), "encrypted") ||
		header(got[0], "pulsar.metadata") == "" {
		s.t.Errorf("read %q, first with the headers %q", shown(got), got[0].Headers)
	}
}

// Pulsar's clients for Python and Java take properties for UTF-8, and fail on or replace other bytes.
func (s *groupSite) binaryHeaderIsText(topic string) {
	s.createWith(topic)
	headers := []kgo.RecordHeader{{Key: "n", Value: []byte{0, 0, 0, 0, 0, 0, 0, 0xff}}, {Key: "text", Value: []byte("café")}}
	testkit.AllSucceed(s.t, s.client().ProduceSync(s.ctx(), &kgo.Record{Topic: topic, Headers: headers}).FirstErr())
	options := pulsar.ReaderOptions{Topic: topic + "-partition-0", StartMessageID: pulsar.EarliestMessageID()}
	reader := testkit.Must[pulsar.Reader](s.t)(s.pulsarClient().CreateReader(options))
	got := testkit.Must[pulsar.Message](s.t)(reader.Next(s.ctx())).Properties()
	if got["n"] != "AAAAAAAAAP8=" || got["text"] != "café" || !strings.Contains(got["kafka.base64"], "n") {
		s.t.Errorf("the properties are %q", got)
	}
}

func TestMessagesFromBeforeTheListenerGetOffsets(t *testing.T) {
	t.Parallel()
	s := &groupSite{t: t}
	sets := []string{"defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1", "transactionCoordinatorEnabled=true",
		"managedLedgerMaxEntriesPerLedger=2", "managedLedgerMinLedgerRolloverTimeMinutes=0"}
	c := testkit.StartCluster(t, harness.Options{Bookies: 1})
	start := func(sets ...string) {
		s.brokers = []*harness.Proc{testkit.Must[*harness.Proc](t)(c.NewBroker(sets...))}
		c.Brokers = append(c.Brokers, s.brokers[0])
		testkit.Restart(s.ctx(), t, s.brokers[0])
	}
	start(sets...)
	client := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{URL: c.ServiceURL(), EnableTransaction: true}))
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "old", BatchingMaxMessages: 3}))
	for i := range 7 {
		producer.SendAsync(s.ctx(), &pulsar.ProducerMessage{
			Key: "k", Payload: fmt.Append(nil, i),
		}, func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
	}
	testkit.AllSucceed(t, producer.FlushWithCtx(s.ctx()))
	for _, outcome := range []string{"aborted", "committed"} {
		txn := testkit.Must[pulsar.Transaction](t)(client.NewTransaction(time.Minute))
		testkit.Must[pulsar.MessageID](t)(producer.Send(s.ctx(), &pulsar.ProducerMessage{
			Key: "k", Payload: []byte(outcome), Transaction: txn,
		}))
		testkit.AllSucceed(t, map[string]func(context.Context) error{"aborted": txn.Abort, "committed": txn.Commit}[outcome](s.ctx()))
	}
	s.compactNow("old")
	client.Close()
	s.brokers[0].Kill()

	start(s.brokerSets(sets...)...)
	s.write("old", "new")
	got := s.readUntil("old", 11) // a coordinator may write its markers again after a kill, so the last offset can be greater
	want := fmt.Sprintf("0:k=0 1:k=1 2:k=2 3:k=3 4:k=4 5:k=5 6:k=6 9:k=committed %d:new", got[len(got)-1].Offset)
	s.wantRecords(want, got)
	s.brokers[0].Kill()
	testkit.Restart(s.ctx(), t, s.brokers[0])
	s.wantRecords(want, s.readUntil("old", 11))
	first := s.readUntil("old", 0)[0]
	found := testkit.Must[kadm.ListedOffsets](t)(s.admin().ListOffsetsAfterMilli(s.ctx(),
		first.Timestamp.UnixMilli(), "old"))["old"][0]
	if found.Offset != 0 {
		t.Errorf("the time of the first record is found at offset %d", found.Offset)
	}
}
