package group

import (
	"maps"
	"slices"
)

// Scope is what decides who may use a group. Its lists are sorted.
type Scope struct {
	Topics []string // those that members subscribe to or did, and those with offsets
	Owners []string // roles; see owners.go

	subscribed []string
	opaque     bool // a member's subscription cannot be read, so it may be to any topic
}

// Equal compares the topics and the owners.
func (s Scope) Equal(t Scope) bool {
	return slices.Equal(s.Topics, t.Topics) && slices.Equal(s.Owners, t.Owners)
}

// Scope returns the scope of a group, which is empty if the group does not exist.
func (s *Groups) Scope(id string) Scope {
	if g := s.byID[id]; g != nil {
		return *g.currentScope()
	}
	return Scope{}
}

func (g *group) currentScope() *Scope {
	if g.scope != nil {
		return g.scope
	}
	sc, topics := &Scope{}, map[string]bool{}
	for _, m := range g.classic.members {
		for _, name := range m.topics {
			topics[name] = true
		}
		sc.opaque = sc.opaque || m.opaque
	}
	for _, m := range g.consumers.members {
		for _, t := range m.topics {
			topics[t.Name] = true
		}
	}
	sc.subscribed = slices.Sorted(maps.Keys(topics))
	for _, m := range g.sharers.members {
		for _, t := range m.topics {
			topics[t.Name] = true
		}
	}
	for name := range g.sharers.topics {
		topics[name] = true
	}
	for _, p := range g.pending {
		for _, o := range p.offsets {
			topics[o.Topic] = true
		}
	}
	maps.Copy(topics, g.subscribed)
	sc.Topics = sortedSet(slices.AppendSeq(slices.Collect(maps.Keys(topics)), maps.Keys(g.offsets)))
	sc.Owners = g.currentOwners()
	g.scope = sc
	return sc
}

func (g *group) subscribes(topic string) bool {
	sc := g.currentScope()
	_, found := slices.BinarySearch(sc.subscribed, topic)
	return found || sc.opaque
}
