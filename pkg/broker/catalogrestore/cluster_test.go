package catalogrestore_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/restore"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
)

// cluster is a broker with authorization, in virtual time. Its topics have no messages, so a backup is a copy of its metadata.
type cluster struct {
	*brokertest.Broker
	t       *testing.T
	uuid    string
	home    naming.NamespaceName
	bookies *bookietest.Cluster
}

func newCluster(t *testing.T, uuid, home string) *cluster {
	c := &cluster{t: t, uuid: uuid, bookies: bookietest.New(bookietest.Options{Groups: 1})}
	t.Cleanup(c.bookies.Close)
	c.home = c.namespace(home)
	c.bookies.Transact(metadata.Txn{}.Then(metadata.Put(metadata.UUIDKey, []byte(uuid))))
	client := c.bookies.Client()
	c.Broker = brokertest.StartOn(t, c.bookies, brokertest.InBubble, func(o *brokertest.Options) {
		o.Bookies, o.Store, o.Watch, o.Standalone = client, client, client.Watch, true
		o.Authorization.Enabled, o.Access.Home = true, c.home
		o.Rules.ForceDeleteTenants, o.Rules.ForceDeleteNamespaces = true, true
	})
	synctest.Wait()
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) namespace(text string) naming.NamespaceName {
	ns, err := naming.ParseNamespaceName(text)
	c.must(err)
	return ns
}

func (c *cluster) topic(text string) naming.TopicName { return brokertest.Parse(c.t, text) }

// try makes a change such as "grant a/x intern consume". Other lines are ACLs, which "lift" before them deletes.
func (c *cluster) try(line string) error {
	defer synctest.Wait()
	ctx, f := c.t.Context(), strings.Fields(line)
	remove := func(name naming.TopicName) error { return c.Services().Topics.DeleteTopic(ctx, name, true) }
	switch f[0] {
	case "create":
		return c.create(f[1])
	case "admins":
		info, _ := json.Marshal(catalog.TenantInfo{AdminRoles: f[2:]})
		return c.Catalog.Tenants.UpdateTenant(ctx, f[1], info)
	case "grant":
		return c.edit(f[1], func(p *policy.Policies) { set(&p.Permissions.Roles, f[2], f[3:]) })
	case "reserve":
		return c.edit(f[1], func(p *policy.Policies) { set(&p.Permissions.Subscriptions, f[2], f[3:]) })
	case "mode":
		return c.edit(f[1], func(p *policy.Policies) { p.SubscriptionAuthMode = f[2] })
	case "lift":
		_, err := c.Catalog.Access.DeleteACLs(ctx, authtest.ACLs(c.t, strings.Join(f[1:], " ")))
		return err
	case "delete":
		switch strings.Count(f[1], "/") {
		case 0:
			return c.Catalog.ForceDeleter.ForceDeleteTenant(ctx, f[1], remove)
		case 1:
			return c.Catalog.ForceDeleter.ForceDeleteNamespace(ctx, c.namespace(f[1]), remove)
		}
		return remove(c.topic(f[1]))
	}
	return c.Catalog.Access.CreateACLs(ctx, authtest.ACLs(c.t, line))
}

func set(m *policy.Map[[]string], key string, values []string) {
	if *m == nil {
		*m = policy.Map[[]string]{}
	}
	(*m)[key] = values
	if len(values) == 0 {
		delete(*m, key)
	}
}

func (c *cluster) create(name string) error {
	switch strings.Count(name, "/") {
	case 0:
		return c.Catalog.Tenants.CreateTenant(c.t.Context(), name, nil)
	case 1:
		return c.Catalog.Namespaces.CreateNamespace(c.t.Context(), c.namespace(name), nil)
	}
	if !c.topic(name).IsPersistent() {
		return c.Catalog.CreatePartitions(c.t.Context(), c.topic(name), 1)
	}
	return c.Catalog.Create(c.t.Context(), c.topic(name))
}

func (c *cluster) edit(name string, edit func(*policy.Policies)) error {
	if strings.Count(name, "/") == 1 {
		return c.Catalog.Policies.EditNamespacePolicies(c.t.Context(), c.namespace(name), edit)
	}
	return c.Catalog.Policies.EditTopicPolicies(c.t.Context(), c.topic(name), edit)
}

// do takes changes with semicolons between them.
func (c *cluster) do(lines string) {
	c.t.Helper()
	for line := range strings.SplitSeq(lines, ";") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		if err := c.try(line); err != nil {
			c.t.Fatalf("%s: %v", line, err)
		}
	}
}

func (c *cluster) metadata() cut.Metadata {
	all, err := cut.ReadMetadata(c.t.Context(), c.Metadata)
	c.must(err)
	return all
}

type backup struct {
	uuid string
	all  cut.Metadata
}

func (c *cluster) backUp() backup { return backup{c.uuid, c.metadata()} }

func (c *cluster) plan(b backup, r restore.Request) (*restore.Plan, error) {
	lists, err := b.all.Lists(metadata.TopicsPrefix)
	c.must(err)
	m := &manifest.Manifest{Lists: lists, Records: map[string][]byte{}}
	for _, list := range lists {
		list.Ledgers = nil
	}
	for key, item := range b.all {
		for _, prefix := range []string{
			metadata.TenantsPrefix, metadata.NamespacesPrefix, metadata.TopicPoliciesPrefix, metadata.PartitionedPrefix,
			metadata.AccessPrefix, metadata.SettingsPrefix, metadata.CursorsPrefix,
		} {
			if strings.HasPrefix(key, prefix) {
				m.Records[key] = item.Value
			}
		}
	}
	for _, name := range []*string{&r.Only, &r.As} {
		if strings.Count(*name, "/") == 2 {
			*name = "persistent://" + *name
		}
	}
	return restore.New(&restore.Input{
		Table: c.State, Request: r, Backup: &manifest.Summary{ID: "backup", Cluster: b.uuid}, Manifest: m, Cluster: c.metadata(), Home: c.home,
		OwnBackup: b.uuid == string(c.metadata()[metadata.UUIDKey].Value), Now: time.Now(),
	})
}

func (c *cluster) commit(txns ...metadata.Txn) {
	c.t.Helper()
	for _, txn := range txns {
		_, err := c.Metadata.Commit(c.t.Context(), txn)
		c.must(err)
	}
	synctest.Wait()
}

// decide answers a question such as "intern consume a/x/t", which may end with a subscription.
func (c *cluster) decide(question string) authz.Decision {
	f := append(strings.Fields(question), "")
	var r authz.Request
	switch f[1] {
	case "group":
		r = authz.Request{Need: authz.UseGroup, Name: f[2]}
	case "transactional-id":
		r = authz.Request{Need: authz.UseTransactionalID, Name: f[2]}
	case "administer":
		r = authz.OnTopic(authz.AlterConfigs, c.topic(f[2]), "")
	default:
		r = authz.OnTopic(authz.Need(f[1]), c.topic(f[2]), f[3])
	}
	return c.Catalog.Authorizer.DecideByWatch(auth.Identity{Role: f[0]}, r)
}

func isDenial(d authz.Decision) bool { return d.ACL != nil && d.ACL.Permission == acl.Deny }

// acls returns all, in the form that try takes.
func (c *cluster) acls() string {
	all, err := c.Catalog.Access.ACLs(c.t.Context(), func(acl.Binding) bool { return true })
	c.must(err)
	var lines []string
	for _, b := range all {
		if b.PatternType == acl.Prefixed {
			b.Name += "…"
		}
		lines = append(lines, fmt.Sprint(b.Permission, " ", strings.TrimPrefix(b.Principal, acl.UserPrefix), " ", b.Operation, " ",
			b.ResourceType, " ", b.Name))
	}
	return strings.Join(lines, "; ")
}

func (c *cluster) format() int {
	var info metadata.ClusterInfo
	_ = json.Unmarshal(c.metadata()[metadata.ClusterKey].Value, &info) // there may be none
	return info.Format
}
