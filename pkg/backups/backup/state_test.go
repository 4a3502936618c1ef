package backup_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/broker/access"
	"geminga/pkg/broker/packages"
	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/quota"
	"geminga/pkg/security/scram"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

// The samples are in the tenant acme. Those of Kafka groups and transactions use a topic of the tenant public, which is left alone.
const (
	sampleTopic    = "persistent://acme/shop/orders"
	sampleScalable = "persistent://acme/shop/events"
)

// sample stores something of some kinds, as a user would. A record that is restored and deleted by its key needs no sample here,
// because addGeneratedSamples makes one from its layout.
type sample struct {
	kinds string // their names, with commas between them
	add   func(s *kafkaSite)
}

var samples = []sample{
	{"tenants, namespaces", func(s *kafkaSite) {
		if _, err := s.Catalog.Tenants.Tenant(s.t.Context(), "acme"); err != nil {
			s.must(s.Catalog.Tenants.CreateTenant(s.t.Context(), "acme", nil))
		}
		ns := s.name(sampleTopic).NamespaceName()
		if has, _ := s.Catalog.Namespaces.HasNamespace(s.t.Context(), ns); !has {
			s.must(s.Catalog.Namespaces.CreateNamespace(s.t.Context(), ns, nil))
		}
	}},
	{"partitioned topics", func(s *kafkaSite) { s.must(s.Catalog.CreatePartitions(s.t.Context(), s.name(sampleTopic), 1)) }},
	{
		"logs of topics, cursors, deduplication snapshots, policies of topics, heads of schemas, versions of schemas, fingerprints of schemas",
		func(s *kafkaSite) {
			s.furnish(sampleTopic + "-partition-0")
			s.must(s.Unload(s.t.Context(), sampleTopic+"-partition-0")) // stores the snapshot
		},
	},
	{"pages of long logs", nil}, // they need thousands of ledgers: see TestAListGrowsBeyondItsLimitInPages
	{"scalable topics", func(s *kafkaSite) { s.must(s.Scalable.CreateAsAdmin(s.t.Context(), s.name(sampleScalable), 1, nil)) }},
	{"packages", func(s *kafkaSite) {
		if _, err := s.Packages.Get(s.t.Context(), packageIn("acme", "shop")); err != nil {
			s.must(s.beginUpload(packageIn("acme", "shop")).Commit(s.t.Context(), packages.Metadata{Contact: "ann"}))
		}
	}},
}

// clusterSamples outlive every deletion.
var clusterSamples = []sample{
	{"Kafka groups, copies of the offsets of Kafka groups, logs of transactions", func(s *kafkaSite) {
		s.createOrders()
		s.produce(0, 1)
		s.commit("billing", 1)
		s.beginTransaction()
		brokertest.Elapse(time.Minute)
	}},
	{"subjects and their schemas", func(s *kafkaSite) {
		s.must(s.Catalog.Schemas.Bridge.Subjects.Configure(s.t.Context(), "money", func(own *subjects.Settings) { own.Level = "NONE" }))
	}},
	{"ACLs, users, quotas, owners in access, counters of changes to access", func(s *kafkaSite) {
		ctx, store := access.WithOwner(s.t.Context(), "team"), s.Catalog.Access
		password, err := scram.FromPassword(scram.SHA256, "secret")
		s.must(err)
		s.must(store.CreateACLs(ctx, authtest.ACLs(s.t, "deny intern read group payroll")))
		s.must(store.ChangeUser(ctx, access.UserChange{Name: "ann", Set: []scram.Credential{password}}))
		s.must(store.ChangeQuota(ctx, quota.Change{Entity: quota.Entity{User: "ann"}, Rates: map[quota.Key]*float64{quota.Producer: new(1e6)}}))
	}},
}

// withFutureKinds declares a kind for each owner, as a new feature would. They have no code of their own.
func withFutureKinds(o *brokertest.Options) {
	o.MoreState = []keyspace.Feature{{Kinds: []keyspace.Kind{
		{Name: "of the cluster", Key: "/future/cluster", Owner: keyspace.Cluster},
		{Name: "of a tenant", Key: "/future/tenant/<tenant>", Owner: keyspace.Tenant},
		{Name: "below a tenant", Key: "/future/tenants/<tenant>/<item>", Owner: keyspace.Tenant},
		{Name: "of a namespace", Key: "/future/namespace/<tenant>/<namespace>", Owner: keyspace.Namespace},
		{Name: "of a topic", Key: "/future/topic/<tenant>/<namespace>/<domain>/<topic>", Owner: keyspace.Topic},
		{Name: "below a topic", Key: "/future/topics/<tenant>/<namespace>/<topic>/...", Owner: keyspace.Topic},
		{Name: "of a partition", Key: "/future/partition/<tenant>/<namespace>/<domain>/<topic>", Owner: keyspace.Partition},
	}}}
}

func newSampleSite(t *testing.T, uuid string, objects *storetest.Store) *kafkaSite {
	s := &kafkaSite{}
	s.site = newSite(t, uuid, objects, s.listen, deduplicates, scalesByHand, withFutureKinds, func(o *brokertest.Options) {
		o.Rules.ForceDeleteTenants, o.Rules.ForceDeleteNamespaces = true, true
	})
	return s
}

func (s *kafkaSite) addSamples(list []sample) {
	for _, sample := range list {
		if sample.add != nil {
			sample.add(s)
		}
	}
	s.addGeneratedSamples()
}

func sampleOf(kind string) (sample, bool) {
	for _, s := range slices.Concat(samples, clusterSamples) {
		if slices.Contains(strings.Split(s.kinds, ", "), kind) {
			return s, true
		}
	}
	return sample{}, false
}

func (s *kafkaSite) addGeneratedSamples() {
	for _, k := range s.kinds() {
		if _, has := sampleOf(k.Name); has {
			continue
		}
		if k.Value != keyspace.Record || k.Restore != keyspace.ByKey || k.Delete != keyspace.ByKey {
			s.t.Fatalf("%q have code of their own, and need a sample in this file", k.Name)
		}
		topic := "orders"
		if k.Owner == keyspace.Partition {
			topic += "-partition-0"
		}
		key := strings.NewReplacer("<tenant>", "acme", "<namespace>", "shop", "<domain>", "persistent", "<topic>", topic).Replace(k.Key)
		key = regexp.MustCompile(`<.*?>|\.\.\.`).ReplaceAllString(key, "sample")
		s.bookies.Transact(metadata.Txn{}.Then(metadata.Put(key, []byte("{}"))))
	}
}

// kinds returns those that are backed up and have a sample.
func (s *kafkaSite) kinds() []*keyspace.Kind {
	return slices.DeleteFunc(slices.Clone(s.State.Kinds()), func(k *keyspace.Kind) bool {
		sample, has := sampleOf(k.Name)
		return k.Owner == keyspace.Installation || has && sample.add == nil
	})
}

// keys returns those of the samples, by the names of their kinds. A restore gives schemas new random series, which are masked.
func (s *kafkaSite) keys() map[string][]string {
	s.t.Helper()
	byKind := map[string][]string{}
	for _, item := range s.bookies.Items("/") {
		s.must(s.State.CheckKey(item.Key))
		k := s.State.Of(item.Key)
		if k.Owner > keyspace.Cluster && regexp.MustCompile(`/(public|pulsar)(/|$)`).MatchString(item.Key) {
			continue
		}
		byKind[k.Name] = append(byKind[k.Name], regexp.MustCompile(`\b[A-Z2-7]{26}\b`).ReplaceAllString(item.Key, "series"))
	}
	return byKind
}

// wantKeys expects each of the given keys, for the kinds that match.
func (s *kafkaSite) wantKeys(want map[string][]string, match func(*keyspace.Kind) bool) {
	s.t.Helper()
	got := s.keys()
	for _, k := range s.kinds() {
		for _, key := range want[k.Name] {
			if match(k) && !slices.Contains(got[k.Name], key) {
				s.t.Errorf("%s lack %s, and have %q", k.Name, key, got[k.Name])
			}
		}
	}
}

func anyKind(*keyspace.Kind) bool { return true }

func withSamples(t *testing.T, name string, test func(t *testing.T, s *kafkaSite, keys map[string][]string)) {
	inBubble(t, name, func(t *testing.T) {
		s := newSampleSite(t, "old", &storetest.Store{})
		s.addSamples(slices.Concat(clusterSamples, samples))
		test(t, s, s.keys())
	})
}

func TestEveryKindOfState(t *testing.T) {
	withSamples(t, "has a sample", func(t *testing.T, s *kafkaSite, keys map[string][]string) {
		for _, k := range s.kinds() {
			if len(keys[k.Name]) == 0 {
				t.Errorf("no sample has stored %s", k.Name)
			}
		}
		for _, sample := range slices.Concat(samples, clusterSamples) {
			for name := range strings.SplitSeq(sample.kinds, ", ") {
				if !slices.ContainsFunc(s.State.Kinds(), func(k *keyspace.Kind) bool { return k.Name == name }) {
					t.Errorf("no feature declares %s", name)
				}
			}
		}
	})
	withSamples(t, "is restored with the cluster", func(t *testing.T, s *kafkaSite, keys map[string][]string) {
		r := restoring(s.backUp(), "", "")
		r.WithReplication = true
		fresh := newSampleSite(t, "new", s.objects)
		fresh.do(r)
		fresh.wantKeys(keys, anyKind)
		fresh.wantFurnished(sampleTopic + "-partition-0")
		fresh.wantPackage(packageIn("acme", "shop"))
	})
	withSamples(t, "is restored in part", restoreEachPart)
	for owner, name := range map[keyspace.Owner]string{keyspace.Tenant: "tenant", keyspace.Namespace: "namespace", keyspace.Topic: "topic"} {
		withSamples(t, "is deleted with its "+name, func(t *testing.T, s *kafkaSite, keys map[string][]string) {
			s.deleteSamples(owner)
			left := s.keys()
			for _, k := range s.kinds() {
				if k.Owner >= owner && k.Delete != keyspace.Tombstone && len(left[k.Name]) > 0 {
					t.Errorf("%s are left: %q", k.Name, left[k.Name])
				}
			}
			s.wantKeys(keys, func(k *keyspace.Kind) bool { return k.Owner < owner })

			s.addSamples(samples)
			s.wantKeys(keys, anyKind)
			s.wantFurnished(sampleTopic + "-partition-0")
		})
	}
}

func restoreEachPart(t *testing.T, s *kafkaSite, keys map[string][]string) {
	id := s.backUp()
	for i, c := range []struct {
		owner    keyspace.Owner
		only, as string
		renames  []string // in keys
	}{
		{keyspace.Tenant, "acme", "", nil},
		{keyspace.Tenant, "acme", "other", []string{"/acme", "/other"}},
		{keyspace.Namespace, "acme/shop", "", nil},
		{keyspace.Namespace, "acme/shop", "other/50", []string{"/acme/shop", "/other/50"}},
		{keyspace.Topic, sampleTopic, "", nil},
		{keyspace.Topic, sampleTopic, "persistent://other/old/sales", []string{"/acme/shop", "/other/old", "/orders", "/sales"}},
	} {
		want := maps.Clone(keys)
		for kind, all := range want {
			want[kind] = nil
			for _, key := range all {
				if c.owner != keyspace.Topic || !strings.Contains(key, "/events") {
					want[kind] = append(want[kind], strings.NewReplacer(c.renames...).Replace(key))
				}
			}
		}
		t.Log("only", c.only, "as", c.as)
		fresh := newSampleSite(t, fmt.Sprint("new", i), s.objects)
		fresh.do(restoring(id, c.only, c.as))
		fresh.wantKeys(want, func(k *keyspace.Kind) bool { return k.Owner >= c.owner })
		for kind, got := range fresh.keys() {
			if k := fresh.State.Of(got[0]); k.Restore == keyspace.ByKey && k.Owner >= keyspace.Cluster && k.Owner < c.owner {
				t.Errorf("%s are restored too: %q", kind, got)
			}
		}
	}
}

func (s *kafkaSite) deleteSamples(owner keyspace.Owner) {
	ctx, name := s.t.Context(), s.name(sampleTopic)
	remove := func(name naming.TopicName) error { return s.Services().Topics.DeleteTopic(ctx, name, true) }
	switch owner {
	case keyspace.Tenant:
		s.must(s.Catalog.ForceDeleter.ForceDeleteTenant(ctx, name.Tenant, remove))
	case keyspace.Namespace:
		s.must(s.Catalog.ForceDeleter.ForceDeleteNamespace(ctx, name.NamespaceName(), remove))
	default:
		s.must(s.Catalog.DeletePartitions(ctx, name, remove))
		s.must(s.Scalable.Delete(ctx, s.name(sampleScalable), true))
	}
	brokertest.Elapse(time.Minute)
}

func TestAPartialRestoreNamesTheKeysOfANewerBuild(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const key = "/future/topic/public/default/persistent/orders"
		newer := newSite(t, "newer", &storetest.Store{}, withFutureKinds)
		newer.publish(orders, 0, 1)
		newer.bookies.Transact(metadata.Txn{}.Then(metadata.Put(key, []byte("{}"))))
		result := newSite(t, "older", newer.objects).do(restoring(newer.backUp(), orders, ""))
		if notes := strings.Join(result.Restored.Notes, " "); !strings.Contains(notes, key) {
			t.Errorf("the notes are %q", notes)
		}
	})
}
