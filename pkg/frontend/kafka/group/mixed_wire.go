package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerType is the protocol type of classic consumers.
const consumerType = "consumer"

// Topics says what the names that classic clients have used stand for now. A name that no topic can have has the zero Topic.
type Topics map[string]Topic

func (known Topics) lacks(names []string) []string {
	return slices.DeleteFunc(sortedSet(names), func(name string) bool {
		_, has := known[name]
		return has
	})
}

func (known Topics) partitions(byName map[string][]int32) partitions {
	var all []Partition
	for name, indexes := range byName {
		for _, index := range indexes {
			if t := known[name]; 0 <= index && index < t.Partitions {
				all = append(all, Partition{t.ID, index})
			}
		}
	}
	return partitionSet(all)
}

// claim is what the metadata and the assignment of a classic consumer say, in its own names for the topics.
type claim struct {
	subscribed      []string
	owned, assigned map[string][]int32
}

func (c claim) names() []string {
	return slices.Concat(c.subscribed, slices.Collect(maps.Keys(c.owned)), slices.Collect(maps.Keys(c.assigned)))
}

// standardAssignorNames are those whose members need nothing but their partitions, whatever user data they exchange.
var standardAssignorNames = []string{"range", "roundrobin", "sticky", "cooperative-sticky"}

// readClaim also reports whether the group can assign for the member. It cannot for those of Kafka Streams or Connect.
func readClaim(protocolType string, protocols []Protocol, assignment []byte) (_ claim, plain bool) {
	c := claim{owned: map[string][]int32{}, assigned: map[string][]int32{}}
	var given kmsg.ConsumerMemberAssignment
	if protocolType != consumerType || len(assignment) > 0 && given.ReadFrom(assignment) != nil {
		return c, false
	}
	for _, t := range given.Topics {
		c.assigned[t.Topic] = append(c.assigned[t.Topic], t.Partitions...)
	}
	for _, p := range protocols {
		var asked kmsg.ConsumerMemberMetadata
		err := asked.ReadFrom(p.Metadata)
		if err != nil || len(asked.UserData)+len(given.UserData) > 0 && !slices.Contains(standardAssignorNames, p.Name) {
			return c, false
		}
		c.subscribed = append(c.subscribed, asked.Topics...)
		for _, t := range asked.OwnedPartitions {
			c.owned[t.Topic] = append(c.owned[t.Topic], t.Partitions...)
		}
	}
	c.subscribed = sortedSet(c.subscribed)
	return c, true
}

// encodeAssigned returns what a leader would send to a guest.
func (m *consumer) encodeAssigned() []byte {
	indexes := map[TopicID][]int32{}
	for _, p := range m.assigned {
		indexes[p.Topic] = append(indexes[p.Topic], p.Index)
	}
	var a kmsg.ConsumerMemberAssignment
	for _, t := range m.guest.topics {
		if len(indexes[t.ID]) > 0 {
			a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: indexes[t.ID]})
		}
	}
	return a.AppendTo(nil)
}
