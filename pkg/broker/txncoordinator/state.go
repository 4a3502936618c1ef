package txncoordinator

import (
	"context"
	"fmt"
	"strconv"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/topics/topic"
	"geminga/pkg/transactions/txnstate"
)

// State declares the logs of the coordinators. They are in backups also while transactions are switched off.
func State() keyspace.Feature {
	return keyspace.Feature{
		Kinds: []keyspace.Kind{{
			Name: "logs of transactions", Key: metadata.TransactionLogsPrefix + "<coordinator>", Owner: keyspace.Cluster,
			Value: keyspace.StateLog, Stage: keyspace.Decisions,
			Describe: func(names []string) string { return "the log of transaction coordinator " + names[0] },
		}},
		CompleteBackup: addOutcomes,
		Restore: func(r *keyspace.Restore) keyspace.RestoreSteps {
			addUnusedLogs(r.Source.Lists)
			return keyspace.RestoreSteps{}
		},
	}
}

func logKey(coordinator int) string {
	return metadata.TransactionLogsPrefix + strconv.Itoa(coordinator)
}

// addUnusedLogs gives every coordinator a log to restore if any has one. A coordinator that had none may have given out serial
// numbers after the backup, and a restored log makes it skip those.
func addUnusedLogs(lists map[string]*ledgerlist.Info) {
	var missing []string
	for index := range txnstate.Coordinators {
		if lists[logKey(index)] == nil {
			missing = append(missing, logKey(index))
		}
	}
	if len(missing) == txnstate.Coordinators {
		return
	}
	for _, key := range missing {
		lists[key] = &ledgerlist.Info{}
	}
}

// addOutcomes finds the transactions that are committed and have not finished.
func addOutcomes(ctx context.Context, b *keyspace.Backup) error {
	for index := range txnstate.Coordinators {
		list := b.Lists[logKey(index)]
		if list == nil {
			continue
		}
		unfinished, err := unfinishedIn(index, b.Entries(ctx, list))
		if err != nil {
			return fmt.Errorf("transaction coordinator %d: %w", index, err)
		}
		for _, t := range unfinished {
			if t.Status != txnstate.Committing {
				continue
			}
			if t.IsKafka() {
				b.Committing = append(b.Committing, keyspace.KafkaTransaction{ProducerID: t.Producer.ID, Serial: t.Serial})
			}
			for key := range logsOf(t.Members) {
				b.Outcomes[key] = ledgerlist.Outcomes{Committed: append(b.Outcomes[key].Committed, [2]uint64{uint64(index), t.Serial})}
			}
		}
	}
	return nil
}

func unfinishedIn(index int, log keyspace.Entries) ([]txnstate.Transaction, error) {
	state := txnstate.New(index, txnstate.Options{}, nil)
	err := statelog.ReplayAll(log, func(records []byte, isSnapshot bool) error {
		if isSnapshot {
			state = txnstate.New(index, txnstate.Options{}, nil)
		}
		return state.Apply(records)
	})
	return state.Unfinished(), err
}

// logsOf returns the keys of the topics that take part in a transaction.
func logsOf(members []txnstate.Member) map[string]bool {
	keys := map[string]bool{}
	for _, member := range members {
		if name, err := naming.ParseTopicName(member.Topic); err == nil && member.Kind != txnstate.Group {
			keys[topic.Key(name)] = true
		}
	}
	return keys
}
