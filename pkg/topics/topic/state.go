package topic

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/keyspace"
	"geminga/pkg/log/cursor"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/topics/subscription"
)

// State declares what is stored of each partition, and of each topic that has none. managedledger.Delete removes those keys in the
// transaction that removes the log.
func State() keyspace.Feature {
	const partition = "<tenant>/<namespace>/<domain>/<topic>"
	return keyspace.Feature{
		Kinds: []keyspace.Kind{
			{
				Name: "logs of topics", Key: metadata.TopicsPrefix + partition, Owner: keyspace.Partition, Value: keyspace.Messages,
				Restore: keyspace.WithTopic, Delete: keyspace.WithTopic,
				Describe: func(n []string) string { return fmt.Sprintf("%s://%s/%s/%s", n[2], n[0], n[1], n[3]) },
			},
			{
				Name: "pages of long logs", Key: metadata.LedgerPagesPrefix + partition + "/<ledger>", Owner: keyspace.Partition,
				Value: keyspace.Page, Restore: keyspace.WithTopic, Delete: keyspace.WithTopic,
			},
			{
				Name: "cursors", Key: metadata.CursorsPrefix + partition + "/<subscription>", Owner: keyspace.Partition,
				Value: keyspace.Cursor, Stage: keyspace.Positions, Restore: keyspace.WithTopic, Delete: keyspace.WithTopic,
			},
			{Name: "deduplication snapshots", Key: metadata.DedupPrefix + partition, Owner: keyspace.Partition, Delete: keyspace.WithTopic},
			// The ledgers of a deleted log that the bookies still have, named after the first.
			{Name: "ledgers to delete", Key: metadata.LeftoversPrefix + "<ledger>", Owner: keyspace.Installation},
			{Name: "configs of share groups", Key: metadata.GroupConfigsPrefix + "<group>", Owner: keyspace.Cluster},
		},
		Restore: func(r *keyspace.Restore) keyspace.RestoreSteps {
			configs := shareConfigRestore{r, map[string]string{}}
			return keyspace.RestoreSteps{Cursor: configs.add, Last: configs.note}
		},
	}
}

// shareConfigRestore brings the configs of a share group along with its subscription in a partial restore. Without them the group
// would get aborted records, or give records up sooner.
type shareConfigRestore struct {
	*keyspace.Restore
	keys map[string]string // by group
}

func (r shareConfigRestore) add(record metadata.Item) {
	group, _ := metadata.CursorName(record.Key)
	key := metadata.GroupConfigsPrefix + metadata.Escape(group)
	if r.Whole() || r.Source.Records[key] == nil || r.keys[group] != "" || !cursor.HasProperty(record, subscription.ShareProperty) {
		return
	}
	r.keys[group] = key
	if r.Target.Items[key].Version == 0 {
		r.Put(key, r.Source.Records[key])
	}
}

func (r shareConfigRestore) note() error {
	var brought, kept []string
	for _, group := range slices.Sorted(maps.Keys(r.keys)) {
		key := r.keys[group]
		switch have := r.Target.Items[key]; {
		case have.Version == 0:
			brought = append(brought, group)
		case !bytes.Equal(keyspace.FieldsOf(have.Value)["configs"], keyspace.FieldsOf(r.Source.Records[key])["configs"]):
			kept = append(kept, group)
		}
	}
	r.NoteAbout("These share groups had no configs here, and now have the backup's", brought)
	r.NoteAbout("These share groups keep their present configs, which differ from the backup's", kept)
	return nil
}
