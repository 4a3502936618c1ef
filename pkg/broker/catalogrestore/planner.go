package catalogrestore

import (
	"cmp"
	"strings"

	"geminga/pkg/broker/access"
	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// systemTenant exists in every cluster without a record.
const systemTenant = "pulsar"

// planner collects what the steps of one restore find out about permissions.
type planner struct {
	*keyspace.Restore
	// restored has the new name of each tenant, namespace and topic that gets its denials.
	restored      map[region]region
	given         map[string]bool   // the roles that get a grant, or become admins
	subscriptions map[string]bool   // the names of the restored ones
	rules         map[string]grants // of the namespaces that the plan writes, by key

	withheld map[string]bool // what the backup allows and the restore does not, for the notes
	newRoles map[string]bool // the roles that the destination lets in, and the backup did not
	compared map[string]bool // the keys of the namespaces in which those have been looked for

	// These are about the cluster, and are filled when they are first needed.
	implicitTenants map[string]bool // those with a namespace
	usedNamespaces  map[string]bool // the keys of those with a topic
}

// topicNames are the names of a topic in the backup and in the cluster.
type topicNames struct{ from, to naming.TopicName }

// Steps is the keyspace.Feature.Restore of the catalog.
func Steps(r *keyspace.Restore) keyspace.RestoreSteps {
	r.Target.KafkaNamespace = cmp.Or(r.Target.KafkaNamespace, access.DefaultHome())
	p := &planner{
		Restore: r, restored: map[region]region{}, given: map[string]bool{}, subscriptions: map[string]bool{},
		rules: map[string]grants{}, withheld: map[string]bool{}, newRoles: map[string]bool{}, compared: map[string]bool{},
	}
	return keyspace.RestoreSteps{
		HasScope: p.hasScope,
		First: func() error {
			p.addTenants()
			return p.addNamespaces()
		},
		Skip: func(key string) bool {
			return strings.HasPrefix(key, metadata.ClustersPrefix) && !p.WithReplication || p.isRevokedSetting(key)
		},
		Topic: func(from, to naming.TopicName) { p.addTopicPolicies(topicNames{from, to}) },
		// The topic may have been denied to somebody since the restore was interrupted.
		ResumedTopic: func(from, to naming.TopicName) { p.noteRestored(topicNames{from, to}) },
		Cursor: func(item metadata.Item) {
			name, _ := metadata.CursorName(item.Key)
			p.subscriptions[name] = true
		},
		Last: func() error {
			err := p.addAccess()
			p.noteGrants()
			return err
		},
	}
}

func (p *planner) addTopicPolicies(t topicNames) {
	p.noteRestored(t)
	key := policiesKey(t.to)
	if record := p.Source.Records[policiesKey(t.from)]; record != nil {
		p.Put(key, p.adaptRecord(p.limitTopic(keyspace.FieldsOf(record), t)))
	} else if p.Target.Items[key].Version != 0 {
		p.Write(key, metadata.Delete(key))
	}
}

func policiesKey(n naming.TopicName) string {
	return metadata.TopicPoliciesKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Local)
}

func (p *planner) hasScope() bool {
	switch from := p.From; len(from) {
	case 1:
		return tenantExists(p.Source.Records[metadata.TenantKey(from[0])]) || len(p.Below(metadata.NamespacePrefix(from[0]))) > 0
	case 2:
		return namespaceExists(keyspace.FieldsOf(p.Source.Records[metadata.NamespaceKey(from[0], from[1])]))
	}
	return false
}
