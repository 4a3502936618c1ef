package group

import "slices"

// A group belongs to the role that has used it first, for as long as the group exists. It has several owners only if it had
// members of several roles before it was claimed.
//
// The record for this removes the offset of a partition that no topic has, as those in subscribed.go do.
const ownerPartition int32 = -3

// Claim gives a group without an owner to the roles of its members, or if it has none to role, which may be empty.
func (s *Groups) Claim(id, role string) {
	g := s.byID[id]
	if g == nil || len(g.owners) > 0 || !g.isStored() {
		return
	}
	owners := g.memberRoles()
	if len(owners) == 0 && role != "" {
		owners = []string{role}
	}
	for _, owner := range owners {
		g.applyOwner(owner, ownerPartition)
		s.changes.offsetRemoved(id, owner, ownerPartition)
	}
}

// applyOwner takes the fields of a record that removes an offset.
func (g *group) applyOwner(role string, partition int32) {
	if partition == ownerPartition {
		g.owners = sortedSet(append(slices.Clone(g.owners), role))
		g.scope = nil
	}
}

// currentOwners counts the members' roles until the group is claimed.
func (g *group) currentOwners() []string {
	if len(g.owners) > 0 {
		return g.owners
	}
	return g.memberRoles()
}

func (g *group) memberRoles() (roles []string) {
	for _, m := range g.classic.members {
		roles = append(roles, m.client.Role)
	}
	for _, m := range g.consumers.members {
		roles = append(roles, m.client.Role)
	}
	for _, m := range g.sharers.members {
		roles = append(roles, m.client.Role)
	}
	return slices.DeleteFunc(sortedSet(roles), func(role string) bool { return role == "" })
}
