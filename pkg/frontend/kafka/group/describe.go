package group

// Types of groups, and the state of a group that does not exist, as Kafka's tools show them.
const (
	TypeClassic  = "classic"
	TypeConsumer = "consumer"
	TypeShare    = "share"
	StateDead    = "Dead"
)

var phaseNames = [...]string{empty: "Empty", preparing: "PreparingRebalance", completing: "CompletingRebalance", stable: "Stable"}

// Summary is a group in a list.
type Summary struct {
	ID, Type, State, ProtocolType string
}

// Description is a group with its members.
type Description struct {
	Summary
	Generation int32  // or epoch
	Protocol   string // or assignor
	Members    []MemberDescription
	Owners     []string
	Shared     []TopicRef // the topics of a share group
}

// MemberDescription has the fields of its group's protocol.
type MemberDescription struct {
	ID, InstanceID string
	Client         Client

	Metadata, Assignment []byte // while a classic group is stable

	Classic          bool // in a group of the consumer protocol
	Rack             string
	Epoch            int32
	Subscription     Subscription
	Topics           []Topic
	Assigned, Target []Partition
}

// List returns all groups by id.
func (s *Groups) List() []Summary {
	var out []Summary
	for _, g := range inOrder(s.byID) {
		out = append(out, g.summary())
	}
	return out
}

func (g *group) summary() Summary {
	if g.sharers.isShare && g.empty() {
		return Summary{g.id, TypeShare, phaseNames[empty], TypeShare}
	}
	if g.sharers.isShare {
		return Summary{g.id, TypeShare, phaseNames[stable], TypeShare}
	}
	if !g.isConsumer {
		return Summary{g.id, TypeClassic, phaseNames[g.classic.phase], g.classic.protocolType}
	}
	s := Summary{g.id, TypeConsumer, phaseNames[stable], "consumer"}
	if g.empty() {
		s.State = phaseNames[empty]
	}
	for _, m := range g.consumers.members {
		if !g.consumers.settled(m) && m.epoch != awayEpoch {
			s.State = "Reconciling"
		}
	}
	return s
}

// Describe returns a group; its state is StateDead if it does not exist.
func (s *Groups) Describe(id string) Description {
	g := s.byID[id]
	if g == nil {
		return Description{Summary: Summary{ID: id, State: StateDead}}
	}
	d := Description{Summary: g.summary(), Generation: g.classic.generation, Owners: g.currentOwners()}
	switch {
	case g.sharers.isShare:
		g.sharers.describe(&d)
	case g.isConsumer:
		d.Generation, d.Protocol = g.consumers.epoch, g.consumers.assignor()
	case g.classic.phase == stable:
		d.Protocol = g.classic.protocol
	}
	for _, m := range inOrder(g.classic.members) {
		md := MemberDescription{ID: m.id, InstanceID: m.instanceID, Client: m.client}
		if g.classic.phase == stable {
			md.Metadata, _ = m.metadata(d.Protocol)
			md.Assignment = m.assignment
		}
		d.Members = append(d.Members, md)
	}
	for _, m := range inOrder(g.consumers.members) {
		d.Members = append(d.Members, MemberDescription{
			ID: m.id, InstanceID: m.instanceID, Client: m.client, Rack: m.rack, Epoch: m.epoch, Classic: m.guest != nil,
			Subscription: m.subscription, Topics: m.topics, Assigned: m.assigned, Target: m.target,
		})
	}
	return d
}

func (g *group) membersByTopic() map[string][]Client {
	members := map[string][]Client{}
	for _, m := range inOrder(g.classic.members) {
		for _, name := range m.topics {
			members[name] = append(members[name], m.client)
		}
	}
	for _, m := range inOrder(g.consumers.members) {
		for _, t := range m.topics {
			members[t.Name] = append(members[t.Name], m.client)
		}
	}
	return members
}
