package kafka_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/access"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/scram"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

func (r *rig) addACLs(lines ...string) {
	if err := r.Catalog.Access.CreateACLs(r.t.Context(), authtest.ACLs(r.t, lines...)); err != nil {
		r.t.Fatal(err)
	}
}

func createACL(c *kafkatest.Client, topic string) int16 {
	return kafkatest.Call[*kmsg.CreateACLsResponse](c, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{
		{ResourceType: 2, ResourceName: topic, Principal: "User:x", Host: "*", Operation: 3, PermissionType: 3},
	}}).Results[0].ErrorCode
}

func upsertUser(c *kafkatest.Client, name string, mechanism int8, iterations int32) int16 {
	return kafkatest.Call[*kmsg.AlterUserSCRAMCredentialsResponse](c, &kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte("s"), SaltedPassword: make([]byte, 32)},
		},
	}).Results[0].ErrorCode
}

// setQuota sets one for the default entity, and removes it for 0.
func setQuota(c *kafkatest.Client, entity, key string, rate float64) int16 {
	return kafkatest.Call[*kmsg.AlterClientQuotasResponse](c, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entity}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: rate, Remove: rate == 0}},
	}}}).Entries[0].ErrorCode
}

func TestAccessRequestsAsEveryRole(t *testing.T) {
	r := startGuarded(t)
	r.addACLs("allow operator all cluster kafka-cluster")
	for _, role := range append([]string{"operator"}, roles...) {
		c, want := r.dialAs(role), "31 31 31 31 31 31 31"
		if role == "root" || role == "operator" {
			want = "0 0 0 0 0 0 0"
		}
		expect(t, role, fmt.Sprint(
			createACL(c, "t"), upsertUser(c, "x", 1, 4096), setQuota(c, "user", "producer_byte_rate", 1e9),
			kafkatest.Call[*kmsg.DescribeACLsResponse](c, &kmsg.DescribeACLsRequest{ResourceType: 1, Operation: 1, PermissionType: 1}).ErrorCode,
			kafkatest.Call[*kmsg.DeleteACLsResponse](c, &kmsg.DeleteACLsRequest{
				Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 2, Operation: 1, PermissionType: 1}},
			}).Results[0].ErrorCode,
			kafkatest.Call[*kmsg.DescribeUserSCRAMCredentialsResponse](c, &kmsg.DescribeUserSCRAMCredentialsRequest{}).ErrorCode,
			kafkatest.Call[*kmsg.DescribeClientQuotasResponse](c, &kmsg.DescribeClientQuotasRequest{}).ErrorCode,
		), want)
	}
	c := r.dialAs("operator")
	expect(t, "passwords of stronger roles", fmt.Sprint(upsertUser(c, "root", 1, 4096), upsertUser(c, "admin", 1, 4096)), "31 31")
	expect(t, "bad credentials", fmt.Sprint(upsertUser(c, "x", 1, 4095), upsertUser(c, "x", 2, 4096), upsertUser(c, "x", 3, 4096)), "93 93 33")
	expect(t, "bad quotas", fmt.Sprint(setQuota(c, "ip", "producer_byte_rate", 1), setQuota(c, "user", "request_percentage", 1),
		setQuota(c, "user", "producer_byte_rate", -1)), "42 42 42")
	expect(t, "an ACL without authorization", createACL(start(t).dial(), "t"), 54)
}

func TestADenialOrADeletionStopsOpenConnections(t *testing.T) {
	r := startGuarded(t)
	credential, _ := scram.FromPassword(scram.SHA512, "secret")
	expect(t, "the user", r.Catalog.Access.ChangeUser(t.Context(), access.UserChange{Name: "u", Set: []scram.Credential{credential}}), nil)
	r.addACLs("allow u all topic t", "allow monitor describe topic t")
	user, admin, monitor := r.dialSASL(), r.dialAs("admin"), r.dialAs("monitor")
	expect(t, "its password by PLAIN", user.LogIn("PLAIN", "\x00u\x00secret").ErrorCode, 0)
	metadataOf(user, "t", true)
	codes := func(c *kafkatest.Client) string {
		return fmt.Sprint(listOffset(c, "t", -1).ErrorCode, fetch(c, "t", 0).ErrorCode, produce(c, "t", batchOf("x")).ErrorCode)
	}
	expect(t, "at first", fmt.Sprint(codes(user), ", ", codes(admin), ", ", codes(monitor)), "0 0 0, 0 0 0, 0 29 29")
	r.addACLs("deny admin read topic *", "deny admin write topic t… 127.0.0.0/8")
	expect(t, "after the denial", codes(admin)+", "+codes(user), "0 29 29, 0 0 0")
	expect(t, "the deletion", r.Catalog.Access.ChangeUser(t.Context(), access.UserChange{Name: "u", DeleteAll: true}), nil)
	expect(t, "after the deletion", codes(user), "29 29 29")
}

func TestNobodyActsAsAnother(t *testing.T) {
	r := startGuarded(t)
	for actsAs, want := range map[string]int16{"": 0, "consumer": 0, "root": 58} {
		expect(t, "PLAIN as "+actsAs, r.dialSASL().LogIn("PLAIN", actsAs+"\x00any\x00token:consumer").ErrorCode, want)
		bearer := "n,a=" + actsAs + ",\x01auth=Bearer consumer\x01\x01"
		expect(t, "OAUTHBEARER as "+actsAs, r.dialSASL().LogIn("OAUTHBEARER", bearer).ErrorCode, want)
	}
}

func TestQuotasHoldBackAClientThatDoesNotWait(t *testing.T) {
	r := start(t)
	c, batch := r.dialWith("t"), batchOf(strings.Repeat("x", 13_000))
	for _, q := range []struct {
		key string
		req kmsg.Request
	}{{"producer_byte_rate", produceRequest("t", batch)}, {"consumer_byte_rate", fetchRequest(0, "t")}} {
		throttle := func(c *kafkatest.Client) int32 {
			millis, _ := kafkatest.Call[kmsg.Response](c, q.req).(kmsg.ThrottleResponse).Throttle()
			return millis
		}
		setQuota(c, "client-id", q.key, 10_000)
		began := time.Now()
		expect(t, q.key+" in tenths of a second", throttle(c)/100, 3)
		throttle(r.dial())
		expect(t, "a new connection has waited", time.Since(began) >= 300*time.Millisecond, true)

		setQuota(c, "client-id", q.key, 1)
		expect(t, "hours to wait", throttle(c)/3_600_000, 3)
		c.Send(q.req)
		setQuota(r.dial(), "client-id", q.key, 0)
		c.Receive(q.req)
		expect(t, "without a quota", throttle(c), 0)
	}
	expect(t, "the end", listOffset(c, "t", -1).Offset, 5)
}

func TestACLsAreRefusedBeyondTheLimitAndBesideOlderBrokers(t *testing.T) {
	many := make([]acl.Binding, access.MaxRecords+1)
	one := authtest.ACLs(t, "allow a read group g")[0]
	for i := range many {
		many[i] = one
		many[i].Name = fmt.Sprintf("%06d", i)
	}
	store := start(t).Catalog.Access
	expect(t, "several transactions", store.CreateACLs(t.Context(), many[:1200]), nil)
	expect(t, "too many", store.CreateACLs(t.Context(), many[1200:]), access.ErrTooMany)
	deleted, err := store.DeleteACLs(t.Context(), many[:2000])
	expect(t, "those that were stored", fmt.Sprint(len(deleted), err), "1200 <nil>")

	mixed := start(t, func(o *brokertest.Options) { o.Access.OlderBrokers = func() []string { return []string{"old"} } })
	expect(t, "beside an older broker", upsertUser(mixed.dial(), "x", 1, 4096), 44)
}

func TestOlderBuildsAreLockedOutWhileThereIsADenial(t *testing.T) {
	r := start(t)
	all := authtest.ACLs(t, "allow a read topic t", "deny a write topic t", "deny b write topic t")
	format := func() int {
		item, err := r.Metadata.Get(t.Context(), metadata.ClusterKey)
		expect(t, "the cluster's record", err, nil)
		var info metadata.ClusterInfo
		json.Unmarshal(item.Value, &info)
		return max(info.Format, 1)
	}
	var formats []int
	for i := range all {
		expect(t, "creating", r.Catalog.Access.CreateACLs(t.Context(), all[i:i+1]), nil)
		formats = append(formats, format())
	}
	for i := range slices.Backward(all) {
		_, err := r.Catalog.Access.DeleteACLs(t.Context(), all[i:i+1])
		expect(t, "deleting", err, nil)
		formats = append(formats, format())
	}
	expect(t, "the formats", fmt.Sprint(formats), "[1 2 2 2 1 1]")
}

func BenchmarkProduceAmongACLs(b *testing.B) {
	for _, n := range []int{1, 10_000, access.MaxRecords} {
		b.Run(fmt.Sprint("acls=", n), func(b *testing.B) {
			r, lines := startGuarded(b), []string{"allow app all topic t…"}
			for i := range n - 1 {
				lines = append(lines, fmt.Sprintf("allow app write topic t%d-…", i))
			}
			r.addACLs(lines...)
			c, batch := r.dialAs("app"), batchOf("x")
			metadataOf(c, "t", true)
			for b.Loop() {
				if code := produce(c, "t", batch).ErrorCode; code != 0 {
					b.Fatal(code)
				}
			}
		})
	}
}
