package kafka

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"geminga/integration/internal/testkit"
)

// groupRequests send one request each for a group, naming the topic t where they can, and return its code.
var groupRequests = map[string]func(s *groupSite, cl *kgo.Client, group string) int16{
	"JoinGroup": func(s *groupSite, cl *kgo.Client, group string) int16 {
		metadata := (&kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}).AppendTo(nil)
		return answerOf[*kmsg.JoinGroupResponse](s, cl, &kmsg.JoinGroupRequest{
			Group: group, SessionTimeoutMillis: 6000, MemberID: "x", ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "cooperative-sticky", Metadata: metadata}},
		}).ErrorCode
	},
	"SyncGroup": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.SyncGroupResponse](s, cl, &kmsg.SyncGroupRequest{Group: group}).ErrorCode
	},
	"Heartbeat": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.HeartbeatResponse](s, cl, &kmsg.HeartbeatRequest{Group: group}).ErrorCode
	},
	"LeaveGroup": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.LeaveGroupResponse](s, cl, &kmsg.LeaveGroupRequest{
			Group: group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: "x"}},
		}).ErrorCode
	},
	"OffsetCommit": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.OffsetCommitResponse](s, cl,
			&kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
			}}).Topics[0].Partitions[0].ErrorCode
	},
	"OffsetFetch": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.OffsetFetchResponse](s, cl, &kmsg.OffsetFetchRequest{
			Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}},
		}).Groups[0].ErrorCode
	},
	"OffsetDelete": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.OffsetDeleteResponse](s, cl, &kmsg.OffsetDeleteRequest{Group: group}).ErrorCode
	},
	"DescribeGroups": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.DescribeGroupsResponse](s, cl, &kmsg.DescribeGroupsRequest{Groups: []string{group}}).Groups[0].ErrorCode
	},
	"DeleteGroups": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.DeleteGroupsResponse](s, cl, &kmsg.DeleteGroupsRequest{Groups: []string{group}}).Groups[0].ErrorCode
	},
	"ConsumerGroupHeartbeat": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.ConsumerGroupHeartbeatResponse](s, cl, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: group, MemberID: "x", MemberEpoch: 1, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{"t"},
		}).ErrorCode
	},
	"ConsumerGroupDescribe": func(s *groupSite, cl *kgo.Client, group string) int16 {
		return answerOf[*kmsg.ConsumerGroupDescribeResponse](s, cl,
			&kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}}).Groups[0].ErrorCode
	},
}

func answerOf[R kmsg.Response](s *groupSite, cl *kgo.Client, req kmsg.Request) R {
	s.t.Helper()
	return testkit.Must[kmsg.Response](s.t)(cl.SeedBrokers()[0].Request(s.ctx(), req)).(R)
}

func TestGroupPermissions(t *testing.T) {
	t.Parallel()
	const secret = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U="
	root := standaloneForGroups(t, "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=root",
		"anonymousUserRole=root",
		"authenticationProviders=AuthenticationProviderToken", "tokenSecretKey=data:;base64,"+secret,
		"kafkaProtocolMap=PLAINTEXT:SASL_PLAINTEXT")
	as := func(role string) *groupSite {
		token := strings.TrimSpace(testkit.RunDaemon(t, "brokerd", "tokens", "create", "-sk", secret, "-s", role))
		return &groupSite{
			t: t, brokers: root.brokers, seeds: root.seeds, options: []kgo.Opt{
				kgo.SASL(plain.Auth{User: role, Pass: token}.AsMechanism()),
			},
		}
	}
	root = as("root")
	root.createTopic("t")
	root.createTopic("u")
	for path, actions := range map[string]string{
		"t/permissions/both": "consume", "u/permissions/both": "consume", "t/permissions/half": "consume",
		"t/permissions/producer": "produce", "u/permissions/producer": "produce",
	} {
		testkit.MustAdmin(t, root.brokers[0], "POST", "persistent/public/default/"+path, `["`+actions+`"]`)
	}
	testkit.MustAdmin(t, root.brokers[0], "POST", "namespaces/public/default/permissions/subscription/reserved", `["both"]`)
	root.fill("t", 1)
	both, half := as("both"), as("half")
	testkit.AllSucceed(t, both.commit("g", "u", 0, 0), both.commit("reserved", "t", 0, 0), half.commit("mine", "t", 0, 0))
	m := both.member("g", "t")
	both.awaitRead(6, m)

	for _, c := range []struct {
		s       *groupSite
		role    string
		allowed string // the groups that it may use
	}{
		{root, "root", "g mine reserved"}, {both, "both", "g mine reserved"}, {half, "half", "mine"}, {as("producer"), "producer", ""},
		{as("stranger"), "stranger", ""},
	} {
		cl := c.s.client()
		listed := testkit.Must[kadm.ListedGroups](t)(kadm.NewClient(cl).ListGroups(c.s.ctx()))
		if got := strings.Join(listed.Groups(), " "); got != c.allowed {
			t.Errorf("%s lists %q, want %q", c.role, got, c.allowed)
		}
		for name, send := range groupRequests {
			for _, group := range []string{"g", "reserved"} {
				allowed := slices.Contains(strings.Fields(c.allowed), group)
				if allowed && group == "reserved" {
					continue // it has no member to stop the requests from changing it
				}
				err := kerr.ErrorForCode(send(c.s, cl, group))
				denied := errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed)
				if denied == allowed {
					t.Errorf("%s of %s for %s: %v", name, c.role, group, err)
				}
			}
		}
	}
	half.wantError("a commit in another's topic", half.commit("mine", "u", 0, 0), kerr.TopicAuthorizationFailed)
	root.wantError("the first join of a group", kerr.ErrorForCode(groupRequests["JoinGroup"](root, as("stranger").client(), "new")),
		kerr.GroupAuthorizationFailed)
	both.wantNoFailures(m)
	if m.partitionsTaken() > 0 || both.committed("g") != 6 {
		t.Error("the group has been disturbed")
	}
}
