package sharing_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/topicstats"
)

const (
	accept, release, reject, renew int8 = 1, 2, 3, 4

	fullName = "persistent://public/default/t-partition-0"
)

var namespace = naming.NamespaceName{Tenant: "public", Namespace: "default"}

// rig is a broker in virtual time with the topic t, which has one partition and keeps everything. The roles ann and bob
// may consume it, admin administers it, and root does all else.
type rig struct {
	*brokertest.Broker
	t       *testing.T
	bookies *bookietest.Cluster
	store   *bookietest.Client
	kafka   *kafka.Frontend
	root    *kafkatest.Client
	group   string
	topic   [16]byte
	members int
	others  brokertest.FixedMembers
	tune    func(*brokertest.Options) // for the next start
}

// withRig runs a test whose group begins at the earliest offset.
func withRig(t *testing.T, test func(*rig)) {
	bubble.Test(t, func(t *testing.T) {
		t.Cleanup(func() { brokertest.Elapse(5 * time.Minute) }) // until what a crash has left waiting gives up
		r := &rig{t: t, bookies: bookietest.New(bookietest.Options{}), group: "a/../group %2F ü"}
		t.Cleanup(r.bookies.Close)
		r.start()
		r.must(r.Services().Tenants.UpdateTenant(t.Context(), "public", []byte(`{"adminRoles":["admin"]}`)))
		r.edit(func(p *policy.Policies) {
			p.Permissions.Roles = policy.Map[[]string]{"ann": {"consume"}, "bob": {"consume"}}
		})
		r.edit(func(p *policy.Policies) { p.Retention = &policy.Retention{Minutes: -1, MB: -1} })
		r.must(r.Catalog.CreatePartitions(t.Context(), brokertest.Parse(t, "t"), 1))
		r.want(r.configure(r.root, "share.auto.offset.reset", "earliest"), 0)
		test(r)
	})
}

func (r *rig) start() {
	r.store = r.bookies.Client()
	r.kafka = kafka.New(kafka.Options{
		Listeners: []kafka.Listener{{Name: "SASL_PLAINTEXT", Advertised: "broker:9092", SASL: true}},
		Namespace: namespace, ClusterID: func(context.Context) string { return "test" },
		Topics: func(core *broker.Core) kafka.TopicAdmin { return admin.NewTopicAdmin(core, nil, false) },
	})
	a, err := auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}})
	r.must(err)
	r.Broker = brokertest.StartOn(r.t, r.bookies, brokertest.InBubble, func(o *brokertest.Options) {
		o.Bookies, o.Store, o.Watch, o.LastEntry = r.store, r.store, r.store.Watch, r.store.LastEntry
		o.Authenticator, o.Authorization = a, authz.Rules{Enabled: true, Superusers: []string{"root"}}
		o.Others, o.Topic.Offsets, o.Standalone = []broker.Frontend{r.kafka}, true, true
		o.Members = &r.others
		if r.tune != nil {
			r.tune(o)
		}
		o.Ledger.MaxEntriesPerLedger, o.Ledger.MinRolloverTime = 2, time.Nanosecond
	})
	synctest.Wait()
	r.root = r.dial("root")
}

// crash replaces the broker. Nothing that it had not stored reaches the bookies.
func (r *rig) crash() {
	r.store.Kill()
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	_ = r.Close(ctx)
	r.start()
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) want(got, want any) {
	r.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("got %v, want %v", got, want)
	}
}

func (r *rig) pause(d time.Duration) {
	brokertest.Elapse(d)
	synctest.Wait()
	if d >= 10*time.Minute { // the broker has closed the idle connection
		r.root = r.dial("root")
	}
}

func (r *rig) edit(change func(*policy.Policies)) {
	r.must(r.Services().Policies.EditNamespacePolicies(r.t.Context(), namespace, change))
	synctest.Wait()
}

func (r *rig) dial(role string) *kafkatest.Client {
	mine, theirs := net.Pipe()
	r.must(r.kafka.Serve(theirs))
	r.t.Cleanup(func() { _ = mine.Close() })
	c := &kafkatest.Client{T: r.t, Conn: mine}
	r.want(c.LogIn("PLAIN", "\x00any\x00token:"+role).ErrorCode, 0)
	return c
}

// produce sends one batch, with a record for each letter.
func (r *rig) produce(partition int32, letters string) {
	r.t.Helper()
	var records []kafkatest.Record
	for _, letter := range letters {
		records = append(records, kafkatest.Record{Timestamp: time.Now().UnixMilli(), Value: []byte{byte(letter)}})
	}
	r.produceRecords(partition, records...)
}

func (r *rig) produceRecords(partition int32, records ...kafkatest.Record) {
	r.t.Helper()
	r.pause(time.Millisecond) // a ledger is never closed in the instant of its creation
	req := &kmsg.ProduceRequest{Version: 10, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: kafkatest.Batch(records, nil)}}},
	}}
	r.want(kafkatest.Call[*kmsg.ProduceResponse](r.root, req).Topics[0].Partitions[0].ErrorCode, 0)
}

// configure deletes a config whose value is empty.
func (r *rig) configure(c *kafkatest.Client, name, value string) int16 {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
	if value == "" {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: r.group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}
	return kafkatest.Call[*kmsg.IncrementalAlterConfigsResponse](c, req).Resources[0].ErrorCode
}

// stats returns those of the group's subscription, or nil.
func (r *rig) stats() *topicstats.Subscription {
	st, err := r.TopicStats(r.t.Context(), fullName)
	r.must(err)
	return st.Subscriptions[r.group]
}

// progress returns the start offset and the lag in partition 0.
func (r *rig) progress() string {
	req := &kmsg.DescribeShareGroupOffsetsRequest{
		Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: r.group}},
	}
	g := kafkatest.Call[*kmsg.DescribeShareGroupOffsetsResponse](r.root, req).Groups[0]
	if len(g.Topics) == 0 {
		return fmt.Sprint("none, error ", g.ErrorCode)
	}
	return fmt.Sprintf("start %d, lag %d", g.Topics[0].Partitions[0].StartOffset, g.Topics[0].Partitions[0].Lag)
}

func (r *rig) move(c *kafkatest.Client, offset int64) int16 {
	resp := kafkatest.Call[*kmsg.AlterShareGroupOffsetsResponse](c, &kmsg.AlterShareGroupOffsetsRequest{
		GroupID: r.group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
		},
	})
	if resp.ErrorCode != 0 {
		return resp.ErrorCode
	}
	return resp.Topics[0].Partitions[0].ErrorCode
}

func (r *rig) deleteGroup(c *kafkatest.Client) int16 {
	req := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{r.group}}
	return kafkatest.Call[*kmsg.DeleteGroupsResponse](c, req).Groups[0].ErrorCode
}

type member struct {
	*rig
	c         *kafkatest.Client
	id        string
	epoch     int32 // of its session
	partition int32
	beat      int32 // its epoch in the group
}

func (r *rig) client(role string) *member {
	r.members++
	return &member{rig: r, c: r.dial(role), id: fmt.Sprint("member-", r.members)}
}

func (r *rig) join() *member {
	r.t.Helper()
	m := r.client("ann")
	r.want(m.heartbeat(0).ErrorCode, 0)
	return m
}

func (m *member) heartbeat(epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	req := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: m.group, MemberID: m.id, MemberEpoch: epoch}
	if epoch == 0 {
		req.SubscribedTopicNames = []string{"t"}
	}
	resp := kafkatest.Call[*kmsg.ShareGroupHeartbeatResponse](m.c, req)
	if resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0 {
		m.topic, m.beat = resp.Assignment.TopicPartitions[0].TopicID, resp.MemberEpoch
	}
	return resp
}

func (m *member) hangUp() {
	_ = m.c.Conn.Close()
	synctest.Wait()
}

// leave ends the session and the membership in order.
func (m *member) leave() {
	m.epoch = -1
	m.want(m.ack(0), 0)
	m.want(m.heartbeat(-1).ErrorCode, 0)
}

func (m *member) fetchRequest(records int32) *kmsg.ShareFetchRequest {
	m.epoch++
	return &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.epoch - 1, MaxBytes: 1 << 20, MaxRecords: records,
		ShareAcquireMode: 1,
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: m.partition}}},
		},
	}
}

func (m *member) fetch(records int32) string {
	return m.shown(kafkatest.Call[*kmsg.ShareFetchResponse](m.c, m.fetchRequest(records)))
}

// shown has the value and the delivery count of each acquired record, or else the error.
func (m *member) shown(resp *kmsg.ShareFetchResponse) string {
	if resp.ErrorCode != 0 {
		return fmt.Sprint("error ", resp.ErrorCode)
	}
	p, values := resp.Topics[0].Partitions[0], map[int64]string{}
	if p.ErrorCode != 0 {
		return fmt.Sprint("error ", p.ErrorCode)
	}
	for rest := p.Records; len(rest) > 0; {
		size := 12 + int(binary.BigEndian.Uint32(rest[8:]))
		_, records, err := kafkatest.Read(rest[:size])
		m.must(err)
		for _, record := range records {
			values[record.Offset] = string(record.Value)
		}
		rest = rest[size:]
	}
	var all []string
	for _, a := range p.AcquiredRecords {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			all = append(all, fmt.Sprint(values[offset], a.DeliveryCount))
		}
	}
	return strings.Join(all, " ")
}

// ack acknowledges an offset for each type.
func (m *member) ack(first int64, types ...int8) int16 {
	p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: m.partition}
	if len(types) > 0 {
		p.AcknowledgementBatches = []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: first, LastOffset: first + int64(len(types)) - 1, AcknowledgeTypes: types},
		}
	}
	resp := kafkatest.Call[*kmsg.ShareAcknowledgeResponse](m.c, &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}},
	})
	m.epoch++
	if resp.ErrorCode != 0 {
		return resp.ErrorCode
	}
	return resp.Topics[0].Partitions[0].ErrorCode
}
