package catalog

import "geminga/pkg/security/authz"

// grantIndex knows which roles have an action on anything at all. It is under the lock of its policyWatch.
type grantIndex struct {
	counts map[roleAction]int
	byRole map[string][]string // nil: to be made from counts. It is never changed, so it may be read without the lock
}

type roleAction struct{ role, action string }

// replace adds first, so that a grant which stays does not outdate byRole.
func (x *grantIndex) replace(before, after watchedPolicies) {
	x.countRecord(&after, 1)
	x.countRecord(&before, -1)
}

func (x *grantIndex) countRecord(p *watchedPolicies, n int) {
	for _, role := range p.adminRoles {
		x.count(role, []string{string(authz.Produce), string(authz.Consume)}, n)
	}
	for role, actions := range p.Permissions.Roles {
		x.count(role, actions, n)
	}
	for _, roles := range p.Permissions.Topics {
		for role, actions := range roles {
			x.count(role, actions, n)
		}
	}
}

func (x *grantIndex) count(role string, actions []string, n int) {
	if x.counts == nil {
		x.counts = map[roleAction]int{}
	}
	for _, action := range actions {
		key, size := roleAction{role, action}, len(x.counts)
		x.counts[key] += n
		if x.counts[key] == 0 {
			delete(x.counts, key)
		}
		if len(x.counts) != size {
			x.byRole = nil
		}
	}
}

func (x *grantIndex) actionsByRole() map[string][]string {
	if x.byRole == nil {
		x.byRole = map[string][]string{}
		for key := range x.counts {
			x.byRole[key.role] = append(x.byRole[key.role], key.action)
		}
	}
	return x.byRole
}
