package cut

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/broker/statelog"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/topics/topic"
	"geminga/pkg/transactions/txnstate"
)

// Replay passes the batches of a coordinator's log to apply.
func Replay(
	ctx context.Context, list *ledgerlist.Info, source func(ledgerlist.Ledger) archive.Source,
	apply func(records []byte, isSnapshot bool) error,
) error {
	r := statelog.Replay{Apply: apply}
	for _, l := range list.Ledgers {
		for next := int64(0); next < l.Entries; {
			entries, err := source(l)(ctx, ledger.EntryID(next), ledger.Limits{Entries: int(min(l.Entries-next, 4096)), Bytes: 1 << 20})
			readable := err == nil
			for i := 0; readable && i < len(entries); i++ {
				readable = r.Add(entries[i])
			}
			ledger.ReleaseEntries(entries)
			if !readable {
				return cmp.Or(err, r.Err())
			}
			next += int64(len(entries))
		}
	}
	return r.Err()
}

// outcomes finds the transactions that are committed and have not finished. It returns them by the keys of their topics, and adds
// Kafka's to the manifest.
func (c *Cutter) outcomes(
	ctx context.Context, logs map[string]*ledgerlist.Info, m *manifest.Manifest,
) (map[string]ledgerlist.Outcomes, error) {
	byTopic := map[string]ledgerlist.Outcomes{}
	for index := range txnstate.Coordinators {
		list := logs[metadata.TransactionLogsPrefix+strconv.Itoa(index)]
		if list == nil {
			continue
		}
		unfinished, err := c.unfinished(ctx, index, list)
		if err != nil {
			return nil, fmt.Errorf("transaction coordinator %d: %w", index, err)
		}
		for _, t := range unfinished {
			if t.Status != txnstate.Committing {
				continue
			}
			if t.IsKafka() {
				m.Committing = append(m.Committing, manifest.KafkaTransaction{ProducerID: t.Producer.ID, Serial: t.Serial})
			}
			for key := range topicsOf(t.Members) {
				byTopic[key] = ledgerlist.Outcomes{Committed: append(byTopic[key].Committed, [2]uint64{uint64(index), t.Serial})}
			}
		}
	}
	return byTopic, nil
}

func (c *Cutter) unfinished(ctx context.Context, index int, list *ledgerlist.Info) ([]txnstate.Transaction, error) {
	state := txnstate.New(index, txnstate.Options{}, nil)
	err := Replay(ctx, list, c.Source, func(records []byte, isSnapshot bool) error {
		if isSnapshot {
			state = txnstate.New(index, txnstate.Options{}, nil)
		}
		return state.Apply(records)
	})
	return state.Unfinished(), err
}

func topicsOf(members []txnstate.Member) map[string]bool {
	keys := map[string]bool{}
	for _, member := range members {
		if name, err := naming.ParseTopicName(member.Topic); err == nil && member.Kind != txnstate.Group {
			keys[topic.Key(name)] = true
		}
	}
	return keys
}
