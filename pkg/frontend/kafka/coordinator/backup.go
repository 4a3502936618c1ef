package coordinator

import (
	"crypto/rand"
	"time"

	"geminga/pkg/backups/backup"
	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/keyspace"
	"geminga/pkg/storage/metadata"
)

// BackupReader returns what reads the offsets of groups in a backup.
func BackupReader() backup.GroupReader {
	return backup.GroupReader{Prefix: metadata.GroupLogsPrefix, Offsets: offsetsInBackup}
}

func offsetsInBackup(log keyspace.Entries, committing []keyspace.KafkaTransaction) (all []backup.GroupOffset, _ error) {
	groups := group.New(group.Options{}, rand.Text)
	err := statelog.ReplayAll(log, func(records []byte, isSnapshot bool) error {
		if isSnapshot {
			groups = group.New(group.Options{}, rand.Text)
		}
		return groups.Apply(records)
	})
	if err != nil {
		return nil, err
	}
	for _, g := range groups.List() {
		if len(groups.Pending(g.ID)) > 0 {
			for _, t := range committing {
				groups.End(time.Now(), g.ID, group.Transaction{ProducerID: t.ProducerID, Serial: t.Serial}, true)
			}
		}
		offsets, _ := groups.Offsets(group.Member{Group: g.ID, Generation: -1}) // only a member can be refused
		for _, o := range offsets {
			all = append(all, backup.GroupOffset{Group: g.ID, TopicID: o.TopicID, Partition: o.Partition, Offset: o.Offset})
		}
	}
	return all, nil
}
