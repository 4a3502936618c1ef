package catalogrestore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/broker/access"
	"geminga/pkg/keyspace"
	"geminga/pkg/security/acl"
	"geminga/pkg/storage/metadata"
)

// accessDoneKey has the id of the backup whose ACLs and users a whole restore has written. If that restore is cut short and
// repeated, those that were deleted in between stay deleted.
const accessDoneKey = metadata.BackupPrefix + "restoredAccess"

// storedACLs are those of the backup or of the cluster.
type storedACLs struct {
	denials, allows []acl.Binding
	unreadable      []string // keys
}

func (s *storedACLs) add(key string, value []byte) {
	switch b, err := access.DecodeACL(metadata.Item{Key: key, Value: value}); {
	case err != nil:
		s.unreadable = append(s.unreadable, key)
	case b.Permission == acl.Deny:
		s.denials = append(s.denials, b)
	default:
		s.allows = append(s.allows, b)
	}
}

func (p *planner) storedACLs() (backup, cluster storedACLs) {
	for _, key := range p.Below(metadata.ACLsPrefix) {
		backup.add(key, p.Source.Records[key])
	}
	for key, item := range p.Target.Items {
		if strings.HasPrefix(key, metadata.ACLsPrefix) {
			cluster.add(key, item.Value)
		}
	}
	return backup, cluster
}

// checkHome refuses ACLs whose short topic names would mean other topics here than they did in the backup.
func (p *planner) checkHome(backup storedACLs) error {
	restored := backup.denials
	if p.Whole() {
		restored = slices.Concat(restored, backup.allows)
	}
	if was := p.Source.KafkaNamespace; len(restored) > 0 && was != "" && was != p.Target.KafkaNamespace.String() {
		return fmt.Errorf("%w: its ACLs were written for kafkaTenant and kafkaNamespace %s, and these brokers have %s. "+
			"Restore it into a cluster with the same two settings", keyspace.ErrBadScope, was, p.Target.KafkaNamespace)
	}
	return nil
}

// addAccess is the last step, since it depends on what the others restore. Its transactions come first, so that a restore which
// is cut short has left no grant and no message without the denials for it.
func (p *planner) addAccess() error {
	backup, cluster := p.storedACLs()
	if err := p.checkHome(backup); err != nil {
		return err
	}
	var denials, others []metadata.Operation
	if p.Whole() {
		denials, others = p.allAccess(backup)
	} else {
		bindings, err := p.denialsOfPart(backup, cluster)
		if err != nil {
			return err
		}
		for _, b := range bindings {
			denials = append(denials, access.PutACL(b))
		}
		p.noteDenials(bindings)
		p.noteAllows(backup, cluster)
	}
	isACL := func(op metadata.Operation) bool { return strings.HasPrefix(op.Key, metadata.ACLsPrefix) }
	added := len(denials) + len(slices.DeleteFunc(slices.Clone(others), func(op metadata.Operation) bool { return !isACL(op) }))
	if added > 0 && added+len(cluster.denials)+len(cluster.allows) > access.MaxRecords {
		return fmt.Errorf("%w: it needs %d more ACLs, and %w", keyspace.ErrBadScope, added, access.ErrTooMany)
	}

	var format []metadata.Operation
	// Older builds are locked out before anything is written that they would misread.
	if needed := max(p.Format(), p.Table.FormatOf(denials)); needed > metadata.FirstFormat {
		format = metadata.SetFormat(p.Target.Items[metadata.ClusterKey], needed)
	}
	p.Prepend(p.accessTxns(slices.Concat(format, denials, others))...)
	return nil
}

// accessTxns raises the counter of package access with each transaction, so that brokers know when their copy is behind.
func (p *planner) accessTxns(ops []metadata.Operation) (txns []metadata.Txn) {
	for some := range slices.Chunk(ops, access.RecordsPerTxn) {
		var txn metadata.Txn
		if len(txns) == 0 { // the format may have been lowered with the last denial, or a denial added
			txn = txn.If(access.CounterKey, p.Target.Items[access.CounterKey].Version)
		}
		for _, op := range some {
			txn = txn.If(op.Key, p.Target.Items[op.Key].Version)
		}
		txns = append(txns, txn.Then(some...).Then(metadata.Add(access.CounterKey, 1)))
	}
	return txns
}

// allAccess returns the ACLs, users and quotas that a whole restore adds. The cluster that has taken the backup knows which
// users and ACLs it has deleted since, except for the ACLs that have gone with a tenant.
func (p *planner) allAccess(backup storedACLs) (denials, others []metadata.Operation) {
	if done := p.Target.Items[accessDoneKey]; done.Version != 0 && string(done.Value) == p.Source.ID {
		return nil, nil
	}
	var brought []acl.Binding
	for _, key := range p.Below(metadata.AccessPrefix) {
		if p.Target.Items[key].Version != 0 || key == access.CounterKey {
			continue
		}
		op := metadata.Put(key, p.Source.Records[key])
		b, _ := access.DecodeACL(metadata.Item{Key: key, Value: op.Value})
		switch {
		case b.Permission == acl.Deny:
			denials, brought = append(denials, op), append(brought, b)
		case slices.Contains(backup.unreadable, key):
			denials = append(denials, op)
		case !p.Target.IsOrigin:
			others = append(others, op)
		case strings.HasPrefix(key, access.UsersPrefix):
			p.withhold("the user " + string(keyspace.FieldsOf(op.Value)["name"]))
		case b.Permission == acl.Allow && !p.wentWithTenant(b):
			p.withhold("the ACL " + b.String())
		default:
			others = append(others, op)
		}
	}
	if p.Target.IsOrigin { // in a new cluster it goes without saying
		p.noteDenials(brought)
	}
	others = withoutStrayMarks(others, denials)
	if len(denials)+len(others) > 0 {
		others = append(others, metadata.Put(accessDoneKey, []byte(p.Source.ID)))
	}
	return denials, others
}

// withoutStrayMarks keeps an owner's mark only if its record is restored too. A record that is there may have been made by hand.
func withoutStrayMarks(others, denials []metadata.Operation) []metadata.Operation {
	restored := map[string]bool{}
	for _, op := range slices.Concat(others, denials) {
		restored[op.Key] = true
	}
	return slices.DeleteFunc(others, func(op metadata.Operation) bool {
		record, isMark := access.MarkedKey(op.Key)
		return isMark && !restored[record]
	})
}

func (p *planner) wentWithTenant(b acl.Binding) bool {
	tenant, _, _ := strings.Cut(regionOf(b.Pattern, p.Target.KafkaNamespace).name, "/")
	return b.ResourceType == acl.Topic && string(p.Target.Items[metadata.TenantKey(tenant)].Value) == deletedTenant
}

// denialsOfPart returns the denials that the cluster lacks for what is restored. A denial that covers more is cut down to that,
// so that the restore changes nothing for other topics.
func (p *planner) denialsOfPart(backup, cluster storedACLs) ([]acl.Binding, error) {
	sources, unreadable := backup.denials, backup.unreadable
	if p.Renames() {
		sources, unreadable = slices.Concat(sources, cluster.denials), slices.Concat(unreadable, cluster.unreadable)
	}
	if len(unreadable) > 0 {
		return nil, fmt.Errorf("%w: the ACL %s is damaged or of a newer build, and may be a denial", keyspace.ErrBadScope, unreadable[0])
	}
	wanted := slices.Concat(p.denialsOnTopics(sources), p.denialsOnOthers(backup.denials))
	slices.SortFunc(wanted, func(a, b acl.Binding) int { // the wider ones first
		ra, rb := regionOf(a.Pattern, p.Target.KafkaNamespace), regionOf(b.Pattern, p.Target.KafkaNamespace)
		return cmp.Or(cmp.Compare(ra.name, rb.name), cmp.Compare(ra.kind, rb.kind), acl.Compare(a, b))
	})
	inForce := map[acl.Binding]bool{}
	in := func(b acl.Binding, r region) acl.Binding {
		b.Pattern = r.pattern()
		return b
	}
	for _, b := range cluster.denials {
		inForce[in(b, regionOf(b.Pattern, p.Target.KafkaNamespace))] = true
	}
	var missing []acl.Binding
	for _, b := range wanted {
		r := regionOf(b.Pattern, p.Target.KafkaNamespace)
		if slices.ContainsFunc(slices.Collect(r.around()), func(outer region) bool { return inForce[in(b, outer)] }) {
			continue
		}
		if err := b.Validate(); err != nil {
			return nil, fmt.Errorf("%w: a denial cannot follow to the new name: %w", keyspace.ErrBadScope, err)
		}
		inForce[in(b, r)] = true
		missing = append(missing, b)
	}
	return missing, nil
}

// denialsOnTopics returns what denials say about the restored tenants, namespaces and topics, under their new names. The subjects
// of the schema registry have the ACLs of their topics.
func (p *planner) denialsOnTopics(denials []acl.Binding) (all []acl.Binding) {
	add := func(b acl.Binding, to region) {
		if to != regionOf(b.Pattern, p.Target.KafkaNamespace) { // else it stays as it was written, which tools compare
			b.Pattern = to.pattern()
		}
		all = append(all, b)
	}
	index := indexOf(denials, p.Target.KafkaNamespace)
	for from, to := range p.restored {
		for _, b := range index.covering(from) {
			add(b, to)
		}
	}
	for r, bindings := range index {
		for outer := range r.around() {
			if to, restored := p.restored[outer]; restored && outer != r {
				for _, b := range bindings {
					add(b, region{acl.Topic, to.name + r.name[len(outer.name):], r.kind})
				}
			}
		}
	}
	return all
}

// denialsOnOthers returns the denials on groups, transactional ids and the cluster that another cluster needs: any grant lets
// a role use those, and a subscription counts as a group. They are not deleted with a tenant, so if the backup's own cluster
// lacks one, an administrator has lifted it.
func (p *planner) denialsOnOthers(denials []acl.Binding) (all []acl.Binding) {
	if p.Target.IsOrigin {
		return nil
	}
	denials = slices.DeleteFunc(slices.Clone(denials), func(b acl.Binding) bool { return b.ResourceType == acl.Topic })
	roles := slices.Collect(maps.Keys(p.given))
	patterns := slices.ContainsFunc(roles, func(role string) bool { return strings.Contains(role, "*") })
	for _, b := range denials {
		user := strings.TrimPrefix(b.Principal, acl.UserPrefix)
		alias := user == acl.Anonymous || strings.Contains(user, "=") // it does not tell which role it stands for
		switch {
		case patterns, p.given[user], alias && len(roles) > 0:
			all = append(all, b)
		case user == acl.Wildcard:
			for _, role := range roles {
				b.Principal = acl.UserPrefix + role
				all = append(all, b)
			}
		}
	}
	index := indexOf(denials, p.Target.KafkaNamespace)
	for name := range p.subscriptions {
		group := region{acl.Group, name, exactly}
		for _, b := range index.covering(group) {
			b.Pattern = group.pattern()
			all = append(all, b)
		}
	}
	return all
}

func (p *planner) noteDenials(brought []acl.Binding) {
	if len(brought) > 0 {
		slices.SortFunc(brought, acl.Compare)
		var texts []string
		for _, b := range brought {
			texts = append(texts, b.String())
		}
		p.Notes = append(p.Notes, "These ACLs were added, so that what was denied stays denied: "+keyspace.Abridge(texts)+".")
	}
}

func (p *planner) noteAllows(backup, cluster storedACLs) {
	had, has := indexOf(backup.allows, p.Target.KafkaNamespace), indexOf(cluster.allows, p.Target.KafkaNamespace)
	left := false
	for from, to := range p.restored {
		before, now := principals(had.covering(from)), principals(has.covering(to))
		left = left || slices.ContainsFunc(before, func(role string) bool { return !slices.Contains(now, role) })
		if from.kind == exactly && (from != to || !p.Target.IsOrigin) {
			p.noteNewRoles(now, before)
		}
	}
	if left {
		p.Notes = append(p.Notes, "The backup has ACLs that allow the use of these topics. Only a whole restore brings those back.")
	}
}

func principals(bindings []acl.Binding) (users []string) {
	for _, b := range bindings {
		users = append(users, strings.TrimPrefix(b.Principal, acl.UserPrefix))
	}
	return users
}
