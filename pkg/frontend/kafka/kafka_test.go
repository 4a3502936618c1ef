package kafka_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var defaultNamespace = naming.NamespaceName{Tenant: "public", Namespace: "default"}

// rig is a broker with a Kafka listener without SASL, and one with it.
type rig struct {
	*brokertest.Broker
	t       testing.TB
	kafka   *kafka.Frontend
	bookies *bookietest.Cluster
	router  *router // nil: its clients connect to it directly
	watched bool    // see watchedConn
}

func start(t testing.TB, change ...func(*brokertest.Options)) *rig {
	return startReadingFor(t, time.Hour, change...)
}

func startReadingFor(t testing.TB, maxFetchReading time.Duration, change ...func(*brokertest.Options)) *rig {
	if strings.HasPrefix(t.Name(), relayedRun) {
		return startRouted(t, maxFetchReading, change)
	}
	r := startRig(t, bookietest.New(bookietest.Options{}), maxFetchReading, nil, change)
	_, r.watched = t.(*testing.T)
	return r
}

func startRig(
	t testing.TB, bookies *bookietest.Cluster, maxFetchReading time.Duration, peers *http.Client, change []func(*brokertest.Options),
) *rig {
	r := &rig{t: t, bookies: bookies, kafka: kafka.New(kafka.Options{
		MaxFetchReading: maxFetchReading, Peers: peers,
		Listeners: []kafka.Listener{
			{Name: "PLAINTEXT", Address: "127.0.0.1:0", Advertised: "127.0.0.1:0"},
			{Name: "SASL_PLAINTEXT", Address: "127.0.0.1:0", Advertised: "127.0.0.1:0", SASL: true},
		},
		Namespace: defaultNamespace, ClusterID: func(context.Context) string { return "test" },
		Quorum: func() bookieclient.Quorum {
			return bookieclient.Quorum{Leader: "b", Members: []bookieclient.QuorumMember{{ID: "b", Address: "127.0.0.1:3181"}}}
		},
		Topics: func(core *broker.Core) kafka.TopicAdmin { return admin.NewTopicAdmin(core, nil, false) },
	})}
	r.Broker = brokertest.StartOn(t, bookies, append(change, func(o *brokertest.Options) {
		o.Others, o.Topic.Offsets = []broker.Frontend{r.kafka}, true
	})...)
	return r
}

// roles are those of startGuarded. The first is the anonymous one.
var roles = []string{"nobody", "stranger", "consumer", "producer", "admin", "root"}

// startGuarded opens a broker on which the roles root, admin, producer and consumer may do that in public/default.
func startGuarded(t testing.TB, change ...func(*brokertest.Options)) *rig {
	a, err := auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}, AnonymousRole: "nobody"})
	r := start(t, append(change, func(o *brokertest.Options) {
		o.Authenticator, o.Authorization = a, authz.Rules{Enabled: true, Superusers: []string{"root"}}
	})...)
	if err := cmp.Or(err, r.Services().Tenants.UpdateTenant(t.Context(), "public", []byte(`{"adminRoles":["admin"]}`))); err != nil {
		t.Fatal(err)
	}
	r.editNamespace(func(p *policy.Policies) {
		p.Permissions.Roles = policy.Map[[]string]{"producer": {"produce"}, "consumer": {"consume"}}
	})
	return r
}

func (r *rig) editNamespace(edit func(*policy.Policies)) {
	if err := r.Services().Policies.EditNamespacePolicies(r.t.Context(), defaultNamespace, edit); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) dial() *kafkatest.Client { return r.dialListener("PLAINTEXT") }

func (r *rig) dialSASL() *kafkatest.Client { return r.dialListener("SASL_PLAINTEXT") }

func (r *rig) dialListener(name string) *kafkatest.Client {
	if r.router != nil {
		return kafkatest.Dial(r.t, r.router.listen(name))
	}
	c := r.dialDirectly(name)
	if r.watched {
		c.Conn = watchedConn{c.Conn, r.t}
	}
	return c
}

func (r *rig) dialDirectly(listener string) *kafkatest.Client {
	return kafkatest.Dial(r.t, r.kafka.Advertised(listener))
}

// awaitBrokers waits until this broker knows so many, itself included.
func (r *rig) awaitBrokers(n int) {
	c := r.dialDirectly("PLAINTEXT")
	defer func() { _ = c.Conn.Close() }()
	brokertest.Eventually(r.t.(*testing.T), "the brokers know each other", func() bool {
		req := &kmsg.MetadataRequest{Version: 11, Topics: []kmsg.MetadataRequestTopic{}}
		return len(kafkatest.Call[*kmsg.MetadataResponse](c, req).Brokers) == n
	})
}

func (r *rig) dialAs(role string) *kafkatest.Client {
	if role == "nobody" {
		return r.dial()
	}
	c := r.dialSASL()
	if answer := c.LogIn("PLAIN", "\x00any\x00token:"+role); answer.ErrorCode != 0 {
		r.t.Fatalf("log in as %s: %s", role, *answer.ErrorMessage)
	}
	return c
}

func metadataOf(c *kafkatest.Client, topic string, create bool) kmsg.MetadataResponseTopic {
	req := &kmsg.MetadataRequest{Version: 11, AllowAutoTopicCreation: create, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	return kafkatest.Call[*kmsg.MetadataResponse](c, req).Topics[0]
}

// dialWith returns a client that has had topics created.
func (r *rig) dialWith(topics ...string) *kafkatest.Client {
	c := r.dial()
	for _, topic := range topics {
		if m := metadataOf(c, topic, true); m.ErrorCode != 0 {
			r.t.Fatalf("create %s: error %d", topic, m.ErrorCode)
		}
	}
	return c
}

func batchOf(values ...string) []byte { return batchWith(nil, values...) }

func batchWith(change func(*kmsg.RecordBatch), values ...string) []byte {
	var records []kafkatest.Record
	for i, v := range values {
		records = append(records, kafkatest.Record{Timestamp: int64(1000 + i), Value: []byte(v)})
	}
	return kafkatest.Batch(records, change)
}

func produceRequest(topic string, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 10, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}
}

// produce writes to partition 0.
func produce(c *kafkatest.Client, topic string, batch []byte) kmsg.ProduceResponseTopicPartition {
	return kafkatest.Call[*kmsg.ProduceResponse](c, produceRequest(topic, batch)).Topics[0].Partitions[0]
}

func fetchRequest(offset int64, topics ...string) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MinBytes, req.MaxBytes = 12, 1, 1<<20
	for _, topic := range topics {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	return req
}

// fetch reads partition 0 without waiting.
func fetch(c *kafkatest.Client, topic string, offset int64) kmsg.FetchResponseTopicPartition {
	return kafkatest.Call[*kmsg.FetchResponse](c, fetchRequest(offset, topic)).Topics[0].Partitions[0]
}

// listed shows the records of batches as " offset=value" each.
func listed(t *testing.T, batches []byte) (text string) {
	for len(batches) > 0 {
		size := 12 + int(binary.BigEndian.Uint32(batches[8:]))
		batch, records, err := kafkatest.Read(batches[:size])
		if err != nil || len(records) == 0 {
			t.Fatal("a batch is damaged, or has no records, on which some clients crash:", err)
		}
		for _, r := range records {
			if batch.Attributes&kafkatest.ControlBit == 0 {
				text += fmt.Sprintf(" %d=%s", r.Offset, r.Value)
			}
		}
		batches = batches[size:]
	}
	return text
}

func listOffset(c *kafkatest.Client, topic string, millis int64) kmsg.ListOffsetsResponseTopicPartition {
	req := &kmsg.ListOffsetsRequest{Version: 7, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: millis}}},
	}}
	return kafkatest.Call[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions[0]
}
