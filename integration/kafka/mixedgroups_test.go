package kafka

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/integration/internal/testkit"
)

// awaitProtocols waits until a stable group has members of these types: 0 is classic, and 1 consumer. None: it is classic.
func (s *groupSite) awaitProtocols(groupID string, want ...int8) {
	s.t.Helper()
	client := s.client()
	testkit.AwaitTrue(s.t, fmt.Sprint(groupID, " has members of the types ", want), func() bool {
		if len(want) == 0 {
			resp, err := (&kmsg.DescribeGroupsRequest{Groups: []string{groupID}}).RequestWith(s.ctx(), client)
			return err == nil && resp.Groups[0].State == "Stable"
		}
		resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{groupID}}).RequestWith(s.ctx(), client)
		if err != nil || resp.Groups[0].State != "Stable" {
			return false
		}
		var types []int8
		for _, m := range resp.Groups[0].Members {
			types = append(types, m.MemberType)
		}
		slices.Sort(types)
		return slices.Equal(types, want)
	})
}

// Each record is read once, and no commit fails, while the members restart one by one and a coordinator is killed.
func TestGroupsChangeTheirProtocolMemberByMember(t *testing.T) {
	t.Parallel()
	s := clusterForGroups(t, 2)
	s.options = []kgo.Opt{kgo.RetryTimeout(time.Minute), kgo.RequestRetries(1000), dialingAny(s.seeds)}
	s.createTopic("t")
	groups, total := map[string][]*groupMember{}, 0 // the last two members of each run
	for _, name := range []string{"eager", "cooperative", "old"} {
		options := groupStyles[name].options
		groups[name] = []*groupMember{s.member(name, "t", options...), s.member(name, "t", options...)}
	}
	goOn := func(types ...int8) {
		t.Helper()
		s.fill("t", 2)
		total += 12
		for name, all := range groups {
			s.awaitShares(3, all[len(all)-2:]...)
			s.awaitProtocols(name, types...)
			s.awaitRead(total, all...)
			s.wantNoFailures(all...)
		}
	}
	restartOldest := func(classic bool) {
		for name, all := range groups {
			style := "uniform"
			if classic {
				style = name
			}
			all[len(all)-2].stop()
			groups[name] = append(all, s.member(name, "t", groupStyles[style].options...))
		}
	}
	goOn()
	restartOldest(false)
	goOn(0, 1)

	generations := func() (all []string) {
		for _, m := range groups["cooperative"][1:] {
			all = append(all, fmt.Sprint(m.GroupMetadata()), fmt.Sprint(m.partitionsTaken()))
		}
		return all
	}
	before := generations()
	s.coordinator("cooperative").Kill()
	goOn(0, 1)
	if after := generations(); !slices.Equal(before, after) {
		t.Errorf("the kill has caused a rebalance: %v was %v", after, before)
	}

	restartOldest(false)
	goOn(1, 1)
	restartOldest(true)
	goOn(0, 1)
	restartOldest(true)
	goOn()
}

func TestAClassicMemberAmongConsumersGetsNewPartitions(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t)
	s.createTopic("other")
	s.createTopic("t")
	s.awaitShares(6, s.member("g", "other", groupStyles["uniform"].options...))
	classic := s.member("g", "public/default/t", groupStyles["cooperative"].options...)
	s.awaitShares(6, classic)
	testkit.MustAdmin(t, s.brokers[0], "POST", "persistent/public/default/t/partitions", "8")
	s.awaitShares(8, classic)
}
