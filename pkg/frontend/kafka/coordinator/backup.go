package coordinator

import (
	"crypto/rand"
	"time"

	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/frontend/kafka/group"
)

// OffsetsInBackup is a backup.GroupReader.
func OffsetsInBackup(
	replay func(apply func(records []byte, isSnapshot bool) error) error, committing []manifest.KafkaTransaction,
) (all []backup.GroupOffset, _ error) {
	groups := group.New(group.Options{}, rand.Text)
	err := replay(func(records []byte, isSnapshot bool) error {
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
