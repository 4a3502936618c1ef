package kafka

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"geminga/integration/internal/testkit"
)

// groupStyles are the ways to rebalance, with how many partitions the first member gives up when a second one comes.
var groupStyles = map[string]struct {
	options []kgo.Opt
	taken   int
}{
	"eager":       {[]kgo.Opt{kgo.Balancers(kgo.RangeBalancer())}, 6},
	"old":         {[]kgo.Opt{kgo.Balancers(kgo.RangeBalancer()), kgo.MaxVersions(kversion.V0_11_0())}, 6},
	"cooperative": {[]kgo.Opt{kgo.Balancers(kgo.CooperativeStickyBalancer())}, 3},
	"uniform":     {[]kgo.Opt{kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer()}, 3},
	"range":       {[]kgo.Opt{kgo.Balancers(kgo.RangeBalancer()), kgo.ServerSideBalancer()}, 3},
}

func TestGroups(t *testing.T) {
	t.Parallel()
	site := standaloneForGroups(t)
	for name, style := range groupStyles {
		t.Run("rebalance "+name, func(t *testing.T) { site.in(t).rebalance(name, style.taken, style.options) })
	}
	t.Run("static", func(t *testing.T) { site.in(t).staticMembers("static", groupStyles["eager"].options...) })
	t.Run("static consumer", func(t *testing.T) { site.in(t).staticMembers("static-consumer", groupStyles["uniform"].options...) })
	t.Run("regex", func(t *testing.T) { site.in(t).regex() })
	t.Run("topic ids", func(t *testing.T) { site.in(t).topicIDs() })
	t.Run("administration", func(t *testing.T) { site.in(t).administration() })
	t.Run("deleted topic", func(t *testing.T) { site.in(t).deletedTopic() })
	t.Run("kcat", func(t *testing.T) { site.in(t).kcatGroups() })
	t.Run("transactions", func(t *testing.T) {
		s := site.in(t)
		_, _, err := s.client(kgo.TransactionalID("x")).ProducerID(s.ctx())
		if !errors.Is(err, kerr.ClusterAuthorizationFailed) {
			t.Fatal(err)
		}
	})
}

func (s *groupSite) rebalance(name string, taken int, options []kgo.Opt) {
	s.createTopic(name)
	s.fill(name, 5)
	a := s.member(name, name, options...)
	s.awaitRead(30, a)
	b := s.member(name, name, options...)
	s.awaitShares(3, a, b)
	if got := a.partitionsTaken(); got != taken {
		s.t.Errorf("the first member has given up %d partitions, want %d", got, taken)
	}
	s.fill(name, 5)
	s.awaitRead(60, a, b)
	a.stop()
	s.awaitShares(6, b)
	s.fill(name, 5)
	s.awaitRead(90, a, b)
	s.wantNoFailures(a, b)
	if s.committed(name) != 90 {
		s.t.Errorf("the offsets add up to %d", s.committed(name))
	}
}

func (s *groupSite) staticMembers(name string, options ...kgo.Opt) {
	s.createTopic(name)
	start := func(instance string) *groupMember {
		return s.member(name, name, append([]kgo.Opt{kgo.InstanceID(instance)}, options...)...)
	}
	a := start("a")
	s.awaitShares(6, a)
	b := start("b")
	s.awaitShares(3, a, b)
	s.fill(name, 2)
	s.awaitRead(12, a, b)
	_, generation := b.GroupMetadata()
	taken := b.partitionsTaken()
	a.stop()
	s.fill(name, 2)
	again := start("a")
	s.awaitRead(24, a, again, b)
	if _, now := again.GroupMetadata(); now != generation || b.partitionsTaken() > taken {
		s.t.Errorf("the restart has led from generation %d to %d, and taken %d partitions from the other", generation, now,
			b.partitionsTaken()-taken)
	}
	s.wantNoFailures(again, b)
}

func (s *groupSite) regex() {
	s.createTopic("logs-a")
	s.createTopic("other-logs-a")
	m := s.member("regex", "^logs-.$", append([]kgo.Opt{kgo.ConsumeRegex()}, groupStyles["uniform"].options...)...)
	s.awaitShares(6, m)
	s.createTopic("logs-b")
	s.fill("logs-b", 1)
	s.awaitRead(6, m)
	testkit.MustAdmin(s.t, s.brokers[0], "POST", "persistent/public/default/logs-a/partitions", "8")
	s.awaitShares(14, m)
	d := testkit.Must[kadm.DescribedConsumerGroups](s.t)(s.admin().DescribeConsumerGroups(s.ctx(), "regex"))["regex"]
	if d.Err != nil || d.AssignorName != "uniform" || len(d.Members) != 1 || len(d.Members[0].Assignment["logs-a"]) != 8 {
		s.t.Errorf("%+v", d)
	}
}

// topicIDs asks as librdkafka does for an assignment of the consumer protocol. It aborts if Metadata has no version for that.
func (s *groupSite) topicIDs() {
	const name = "public/other/t"
	testkit.MustAdmin(s.t, s.brokers[0], "PUT", "namespaces/public/other", "")
	testkit.MustAdmin(s.t, s.brokers[0], "PUT", "persistent/"+name+"/partitions", fmt.Sprint(groupPartitions))
	id := testkit.Must[kadm.TopicDetails](s.t)(s.admin().ListTopics(s.ctx(), name))[name].ID
	resp := answerOf[*kmsg.MetadataResponse](s, s.client(), &kmsg.MetadataRequest{
		Topics: []kmsg.MetadataRequestTopic{{TopicID: id}, {TopicID: [16]byte{1}}},
	})
	known, unknown := resp.Topics[0], resp.Topics[1]
	if resp.Version < 12 || *known.Topic != name || len(known.Partitions) != groupPartitions ||
		unknown.ErrorCode != kerr.UnknownTopicID.Code || unknown.TopicID != [16]byte{1} {
		s.t.Errorf("%+v", resp)
	}
}

func (s *groupSite) wantError(what string, got, want error) {
	s.t.Helper()
	if !errors.Is(got, want) {
		s.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func (s *groupSite) administration() {
	t, admin, ctx := s.t, s.admin(), s.ctx()
	s.createTopic("read")
	s.createTopic("unread")
	s.fill("read", 3)
	testkit.AllSucceed(t, s.commit("adm", "read", 0, 2), s.commit("adm", "public/default/unread", 0, 100))
	s.wantError("a commit beyond the partitions", s.commit("adm", "read", 6, 1), kerr.UnknownTopicOrPartition)
	s.wantError("a commit in no topic", s.commit("adm", "missing", 0, 1), kerr.UnknownTopicOrPartition)
	m := s.member("adm", "read", kgo.ClientID("me"), kgo.InstanceID("one"))
	s.awaitRead(16, m)

	d := testkit.Must[kadm.DescribedGroups](t)(admin.DescribeGroups(ctx, "adm"))["adm"]
	if d.State != "Stable" || d.Protocol != "cooperative-sticky" || len(d.Members) != 1 || d.Members[0].ClientID != "me" ||
		d.Members[0].ClientHost != "/127.0.0.1" || len(d.AssignedPartitions()["read"]) != 6 {
		t.Errorf("%+v", d)
	}
	for state, want := range map[string]bool{"stable": true, "Empty": false} {
		if listed := testkit.Must[kadm.ListedGroups](t)(admin.ListGroups(ctx, state)); slices.Contains(listed.Groups(), "adm") != want {
			t.Errorf("the groups in state %s: %v", state, listed)
		}
	}
	s.wantError("a commit from outside", s.commit("adm", "read", 0, 0), kerr.UnknownMemberID)
	_, err := admin.DeleteGroup(ctx, "adm")
	s.wantError("deleting a group with members", err, kerr.NonEmptyGroup)
	deleted := testkit.Must[kadm.DeleteOffsetsResponses](t)(admin.DeleteOffsets(ctx, "adm",
		kadm.TopicsSet{"read": {0: {}}, "unread": {0: {}}}))
	s.wantError("deleting offsets in use", deleted["read"][0], kerr.GroupSubscribedToTopic)
	if sum := s.committed("adm"); deleted["unread"][0] != nil || sum != 18 {
		t.Errorf("deleting unused offsets: %v, and %d are left", deleted, sum)
	}

	m.stop()
	left := testkit.Must[kadm.LeaveGroupResponses](t)(admin.LeaveGroup(ctx, kadm.LeaveGroup("adm").InstanceIDs("one")))
	_, err = admin.DeleteGroup(ctx, "adm")
	testkit.AllSucceed(t, left.Error(), err)
	_, err = admin.DeleteGroup(ctx, "adm")
	s.wantError("deleting it again", err, kerr.GroupIDNotFound)
	if s.committed("adm") != 0 {
		t.Error("a deleted group has offsets")
	}
}

func (s *groupSite) deletedTopic() {
	s.createTopic("again")
	s.fill("again", 3)
	testkit.AllSucceed(s.t, s.commit("again", "again", 0, 2))
	testkit.MustAdmin(s.t, s.brokers[0], "DELETE", "persistent/public/default/again/partitions?force=true", "")
	s.createTopic("again")
	s.fill("again", 3)
	s.awaitRead(18, s.member("again", "again"))
}

func (s *groupSite) kcatGroups() {
	if _, err := exec.LookPath("kcat"); err != nil {
		s.t.Skip("kcat is not installed")
	}
	s.createTopic("cat")
	for _, strategy := range []string{"range", "cooperative-sticky"} {
		s.fill("cat", 2)
		cmd := exec.CommandContext(s.ctx(), "kcat", "-b", s.seeds[0], "-G", "cat", "-e", "-q", "-f", "%o ",
			"-X", "auto.offset.reset=earliest", "-X", "partition.assignment.strategy="+strategy, "cat")
		first := s.committed("cat") / groupPartitions
		out, err := cmd.CombinedOutput()
		offsets := slices.Sorted(strings.FieldsSeq(string(out)))
		if err != nil || len(offsets) != 12 || offsets[0] != fmt.Sprint(first) || s.committed("cat") != 6*(first+2) {
			s.t.Fatalf("%s, from offset %d: %v: %s", strategy, first, err, out)
		}
	}
	out, err := exec.CommandContext(s.ctx(), "kcat", "-b", s.seeds[0], "-P", "-t", "cat", "-X",
		"transactional.id=x").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "transactions are not enabled") {
		s.t.Errorf("a transactional producer: %v: %s", err, out)
	}
}
