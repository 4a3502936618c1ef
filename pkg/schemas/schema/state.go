package schema

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"strings"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// State declares the keys of the registry. Only the head names its topic; the other keys are found through the head's series.
func (r *Registry) State() keyspace.Feature {
	kind := func(name, key string) keyspace.Kind {
		return keyspace.Kind{Name: name, Key: key, Owner: keyspace.Topic, Restore: keyspace.ByFeature, Delete: keyspace.ByFeature}
	}
	return keyspace.Feature{
		Kinds: []keyspace.Kind{
			kind("heads of schemas", metadata.SchemasPrefix+"<tenant>/<namespace>/<topic>"),
			kind("versions of schemas", metadata.SchemaVersionsPrefix+"<series>/<version>"),
			kind("fingerprints of schemas", metadata.SchemaIndexPrefix+"<series>/<fingerprint>"),
		},
		CompleteBackup: addNewVersions,
		Restore: func(plan *keyspace.Restore) keyspace.RestoreSteps {
			return keyspace.RestoreSteps{Topic: func(from, to naming.TopicName) { restoreSchema(plan, from, to) }}
		},
		Delete: r.deleteOwned,
	}
}

// deleteOwned also removes the schemas that were uploaded for a topic or a namespace that nobody has created.
func (r *Registry) deleteOwned(ctx context.Context, owner keyspace.Path) error {
	if len(owner) == 3 {
		name, err := owner.Topic()
		if err == nil {
			_, err = r.Delete(ctx, IDOf(name), true)
		}
		return err
	}
	prefix := metadata.SchemasPrefix
	for _, name := range owner {
		prefix += metadata.Escape(name) + "/"
	}
	heads, err := await(ctx, r.store.List, prefix)
	if err != nil {
		return err
	}
	for _, head := range heads {
		if id, ok := keyspace.PathIn(head.Key, metadata.SchemasPrefix, 3); ok {
			if _, err := r.Delete(ctx, ID{id[0], id[1], id[2]}, true); err != nil {
				return err
			}
		}
	}
	return nil
}

// addNewVersions adds the versions that were registered while the ends of the topics were taken. A head is written with its
// version, and so is read first.
func addNewVersions(ctx context.Context, b *keyspace.Backup) error {
	heads, err := b.Metadata.List(ctx, metadata.SchemasPrefix)
	for _, head := range heads {
		was, now := HeadOf(b.Records[head.Key]), HeadOf(head.Value)
		if err != nil || now == was || !now.Live() || was.Live() && now.Series != was.Series {
			continue
		}
		b.Records[head.Key] = head.Value
		for _, prefix := range now.Prefixes() {
			items, failed := b.Metadata.List(ctx, prefix)
			err = cmp.Or(err, failed)
			for _, item := range items {
				b.Records[item.Key] = item.Value
			}
		}
	}
	return err
}

func headKeyOf(n naming.TopicName) string {
	return metadata.SchemaKey(n.Tenant, n.NamespaceName().Local(), n.Local)
}

// restoreSchema keeps the numbers of the versions, which the messages carry. It gives them a series of their own, since the topic
// that they come from may still be there.
func restoreSchema(p *keyspace.Restore, from, to naming.TopicName) {
	want, key := HeadOf(p.Source.Records[headKeyOf(from)]), headKeyOf(to)
	have := HeadOf(p.Target.Items[key].Value)
	switch {
	case !to.IsPersistent() || !want.Live():
		return
	case have.Live() && !hasVersions(p, have, want):
		p.InTheWay = append(p.InTheWay, "another schema for "+to.String())
		return
	case have.Live():
		return
	}
	head := want
	head.Series = rand.Text()
	var ops []metadata.Operation
	for i, prefix := range want.Prefixes() {
		for _, old := range p.Below(prefix) {
			ops = append(ops, metadata.Put(head.Prefixes()[i]+strings.TrimPrefix(old, prefix), p.Source.Records[old]))
		}
	}
	value, _ := json.Marshal(head) // a string and numbers
	p.Write(key, append(ops, metadata.Put(key, value))...)
}

// hasVersions reports that a schema which a deleted topic has left has all versions of the backup's.
func hasVersions(p *keyspace.Restore, have, want Head) bool {
	for version := want.First; version < want.Next; version++ {
		stored := p.Target.Items[metadata.SchemaVersionKey(have.Series, version)].Value
		if !bytes.Equal(stored, p.Source.Records[metadata.SchemaVersionKey(want.Series, version)]) {
			return false
		}
	}
	return have.First <= want.First && want.Next <= have.Next
}
