package schemabridge

import (
	"context"

	"geminga/pkg/keyspace"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
)

// State declares the registry of Kafka clients. Its keys belong to the cluster, because schemas are shared by id. But a subject
// that is named after a topic is restored with that topic, and deleted with its namespace.
func (b *Bridge) State() keyspace.Feature {
	return keyspace.Feature{
		Kinds: []keyspace.Kind{{
			Name: "subjects and their schemas", Key: subjects.Prefix + "...", Owner: keyspace.Cluster,
			Restore: keyspace.ByFeature, Delete: keyspace.ByFeature,
		}},
		CompleteBackup: func(ctx context.Context, backup *keyspace.Backup) error {
			return subjects.AddNewer(ctx, backup.Metadata, backup.Records)
		},
		Restore: func(r *keyspace.Restore) keyspace.RestoreSteps {
			return keyspace.RestoreSteps{First: func() error { return restoreSubjects(r) }}
		},
		Delete: b.deleteOwned,
	}
}

// restoreSubjects adds the whole registry, or the subjects of the restored topics, before any record can be read.
func restoreSubjects(r *keyspace.Restore) error {
	rename := r.RenameTopic
	if r.Whole() {
		rename = nil
	}
	plan, err := subjects.PlanRestore(r.Source.Records, r.Target.Items, rename)
	if err != nil {
		return err
	}
	r.InTheWay = append(r.InTheWay, plan.InTheWay...)
	r.Append(plan.Txns...)
	return nil
}

// deleteOwned removes the subjects of a tenant or a namespace. For a topic, it only hides the subject that was made for its schema.
func (b *Bridge) deleteOwned(ctx context.Context, owner keyspace.Path) error {
	if !b.Active() {
		return nil
	}
	if len(owner) < 3 {
		return b.Subjects.DeleteTopics(ctx, owner.String())
	}
	topic, err := owner.Topic()
	if err != nil {
		return err
	}
	return b.Subjects.HideTopic(ctx, wholeTopic(schema.IDOf(topic)))
}
