package catalogrestore_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/restore"
	"geminga/pkg/broker/access"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/keyspace"
	"geminga/pkg/security/acl"
	"geminga/pkg/storage/metadata"
)

// What a plan does to topics is tested with brokers, in package backup.

// written returns the values that a restore of a replicated namespace of the cluster east writes.
func written(r restore.Request, clusterName string, cluster cut.Metadata) (values map[string]string, notes string, _ error) {
	plan, err := restore.New(&restore.Input{
		Table:   table(),
		Request: r, Backup: &manifest.Summary{ClusterName: "east"}, ClusterName: clusterName, Cluster: cluster, Now: time.Now(),
		Manifest: &manifest.Manifest{Records: map[string][]byte{
			metadata.ClustersPrefix + "west": []byte(`{"serviceUrl":"http://west"}`),
			metadata.TenantKey("acme"):       []byte(`{"adminRoles":["boss"],"allowedClusters":["east","west"]}`),
			metadata.NamespaceKey("acme", "shop"): []byte(`{"policies":{"auth_policies":{"namespace_auth":{"clerk":["produce"]}},` +
				`"publishMaxMessageRate":{"east":{"rate":5}},"replication_clusters":["east","west"]}}`),
			"/of/a/later/feature": []byte("kept"),
		}},
	})
	if err != nil {
		return nil, "", err
	}
	values = map[string]string{}
	for _, txn := range plan.Txns {
		for _, op := range txn.Ops {
			values[op.Key] = string(op.Value)
		}
	}
	return values, strings.Join(plan.Notes, " "), nil
}

func TestReplicationIsOffUnlessItIsAskedFor(t *testing.T) {
	const permissions = `{"policies":{"auth_policies":{"namespace_auth":{"clerk":["produce"]}},`
	got, notes, err := written(restore.Request{}, "copy", nil)
	for key, want := range map[string]string{
		metadata.ClustersPrefix + "west":      "",
		metadata.TenantKey("acme"):            `{"adminRoles":["boss"],"allowedClusters":["copy"]}`,
		metadata.NamespaceKey("acme", "shop"): permissions + `"publishMaxMessageRate":{"copy":{"rate":5}},"replication_clusters":["copy"]}}`,
		"/of/a/later/feature":                 "kept",
	} {
		if got[key] != want {
			t.Errorf("%s is %s, want %s", key, got[key], want)
		}
	}
	if err != nil || !strings.Contains(notes, "is off here") {
		t.Errorf("the notes are %q: %v", notes, err)
	}

	got, notes, err = written(restore.Request{WithReplication: true}, "east", nil)
	namespace := got[metadata.NamespaceKey("acme", "shop")]
	if err != nil || notes != "" || got[metadata.ClustersPrefix+"west"] == "" || !strings.Contains(namespace, `["east","west"]`) {
		t.Errorf("with replication: %v, %q, %v", got, notes, err)
	}
	if _, _, err := written(restore.Request{WithReplication: true}, "copy", nil); !errors.Is(err, keyspace.ErrBadScope) {
		t.Errorf("with replication under another name: %v", err)
	}
}

func TestAPartBringsNoRevokedPermissionBack(t *testing.T) {
	cluster := cut.Metadata{
		metadata.TenantKey("acme"):            {Version: 1, Value: []byte(`{"adminRoles":[]}`)},
		metadata.NamespaceKey("acme", "shop"): {Version: 2, Value: []byte(`{"policies":{}}`)},
	}
	for _, only := range []string{"acme", "acme/shop"} {
		if got, _, err := written(restore.Request{Only: only}, "east", cluster); err != nil || len(got) > 0 {
			t.Errorf("%s writes %v: %v", only, got, err)
		}
	}
}

func TestShortNamesInACLsDoNotChangeTheirNamespace(t *testing.T) {
	denial := access.PutACL(acl.Binding{
		Pattern: acl.Pattern{ResourceType: acl.Topic, Name: "pay", PatternType: acl.Literal}, Principal: "User:intern", Host: "*",
		Operation: acl.Read, Permission: acl.Deny,
	})
	for was, refused := range map[string]bool{"": false, "public/default": false, "hr/x": true} {
		m := &manifest.Manifest{KafkaNamespace: was, Records: map[string][]byte{denial.Key: denial.Value}}
		if _, err := restore.New(&restore.Input{Table: table(), Backup: &manifest.Summary{ID: "b"}, Manifest: m}); errors.Is(err, keyspace.ErrBadScope) != refused {
			t.Errorf("a backup from %q gives %v", was, err)
		}
	}
}

func table() *keyspace.Table {
	t := new(keyspace.Table)
	if err := t.Declare(catalog.State(), new(access.Store).State()); err != nil {
		panic(err)
	}
	return t
}
