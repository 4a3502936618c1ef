package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestRandomAssignmentsStayInRacks(t *testing.T) {
	racks := []string{"a", "b", "c", ""}
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		topics, leaders := []Topic{{"t", idOf("t"), 1 + random.Int32N(40)}, {"u", idOf("u"), 1}, {"v", idOf("v"), 5}}, LeaderRacks{}
		led, room := map[string]int{}, map[string]int{}
		for _, topic := range topics {
			for range topic.Partitions {
				rack := racks[random.IntN(len(racks))]
				leaders[topic.ID] = append(leaders[topic.ID], rack)
				led[rack]++
			}
		}
		var members []*consumer
		for range 1 + random.IntN(8) {
			members = append(members, &consumer{topics: topics, rack: racks[random.IntN(len(racks))]})
		}
		even, local := assignUniformly(members), map[string]int{}
		targets := keepInRacks(members, assignUniformly(members), leaders)
		for i, m := range members {
			m.target = targets[i]
			if len(m.target) != len(even[i]) {
				t.Fatalf("member %d has %d partitions instead of %d", i, len(m.target), len(even[i]))
			}
			room[m.rack] += len(m.target)
			for _, p := range m.target {
				if leaders.of(p) == m.rack {
					local[m.rack]++
				}
			}
		}
		for _, rack := range racks[:3] {
			if local[rack] != min(led[rack], room[rack]) {
				t.Fatalf("rack %s leads %d partitions, has room for %d, and reads %d of its own", rack, led[rack], room[rack], local[rack])
			}
		}
		if !slices.Equal(partitionSet(slices.Concat(targets...)), partitionSet(slices.Concat(even...))) {
			t.Fatalf("partitions are lost: %v", targets)
		}
		if again := keepInRacks(members, assignUniformly(members), leaders); !slices.EqualFunc(again, targets, slices.Equal) {
			t.Fatalf("partitions move without a cause: %v, then %v", targets, again)
		}
	})
}

func TestAssignmentsFollowLeadersAfterAPause(t *testing.T) {
	s, now, topic := New(Options{ConsumerSessionTimeout: time.Hour}, nil), time.Unix(1, 0), Topic{"t", idOf("t"), 2}
	results := map[string]ConsumerResult{}
	settle := func(leaders ...string) string {
		for range 4 {
			for _, rack := range []string{"a", "b"} {
				results[rack] = s.ConsumerHeartbeat(now, ConsumerHeartbeat{
					Member: Member{Group: "g", ID: rack, Generation: results[rack].Epoch}, Rack: rack, RebalanceTimeout: time.Hour,
					Topics: []Topic{topic}, LeaderRacks: LeaderRacks{topic.ID: leaders}, Owned: results[rack].Assigned, HasOwned: true,
					Full: true,
				})
			}
		}
		return fmt.Sprint(results["a"].Assigned[0].Index, results["b"].Assigned[0].Index, results["a"].Epoch)
	}
	for _, step := range []struct {
		after   time.Duration
		leaders []string
		want    string // the partitions of a and b, and the epoch
	}{
		{0, []string{"b", "a"}, "1 0 2"},
		{time.Minute, []string{"a", "b"}, "1 0 2"},
		{time.Minute, []string{"a", "b"}, "0 1 3"},
		{10 * time.Minute, []string{"a", "c"}, "0 1 3"},
	} {
		now = now.Add(step.after)
		if got := settle(step.leaders...); got != step.want {
			t.Fatalf("with the leaders %v: %s, want %s", step.leaders, got, step.want)
		}
	}
}
