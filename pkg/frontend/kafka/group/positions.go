package group

import "time"

// Position is a group's part in one topic. It may have neither offsets nor members, if members have subscribed to the topic.
type Position struct {
	Group     string
	Topic     TopicRef
	Committed time.Time       // of the latest offset
	Offsets   map[int32]int64 // by partition
	Members   []Client        // those that subscribe to the topic, in the order of their ids
	IsShare   bool            // then it has only Owners and Awaited
	Awaited   bool            // the topic was created after the group had subscribed to its name
	Owners    []string
}

// Positions returns those of all groups, in no order, with the latest Revision.
func (s *Groups) Positions() (all []Position, revision uint64) {
	for _, g := range s.byID {
		members := g.membersByTopic()
		for name, t := range g.offsets {
			at := Position{
				Group: g.id, Topic: TopicRef{name, t.id}, Offsets: make(map[int32]int64, len(t.partitions)),
				Members: members[name],
			}
			for partition, c := range t.partitions {
				at.Offsets[partition] = c.offset
				if c.at.After(at.Committed) {
					at.Committed = c.at
				}
			}
			all = append(all, at)
		}
		for name, id := range g.sharers.topics {
			awaited, isAwaited := g.sharers.awaited[name]
			all = append(all, Position{
				Group: g.id, Topic: TopicRef{name, id}, IsShare: true, Awaited: isAwaited && awaited == id, Owners: g.currentOwners(),
			})
		}
		for name := range g.subscribed {
			if g.offsets[name] == nil {
				all = append(all, Position{Group: g.id, Topic: TopicRef{Name: name}, Members: members[name]})
			}
		}
	}
	return all, s.revision
}

// Revision returns the number of the last change to a group's positions, other than an offset that has moved forward. Topics that
// go by the Positions of that revision or a later one keep everything that the group needs. Revisions are not stored, and begin
// at 1.
func (s *Groups) Revision(groupID string) uint64 {
	if g := s.byID[groupID]; g != nil {
		return g.revision
	}
	return s.revision
}

func (g *group) revise() {
	g.set.revision++
	g.revision = g.set.revision
}

// movesForward reports that the group has an offset in the same partition already, and that o is not before it.
func (g *group) movesForward(o Offset) bool {
	t := g.offsets[o.Topic]
	if t == nil || t.id != o.TopicID {
		return false
	}
	old, ok := t.partitions[o.Partition]
	return ok && old.offset >= 0 && o.Offset >= old.offset
}
