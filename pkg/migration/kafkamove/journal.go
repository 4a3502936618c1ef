package kafkamove

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

const (
	// JournalTopic is the topic on Geminga that has the journal.
	JournalTopic = "__geminga_migration"
	// journalSource is the source in that topic's mark. It ends with the version of the journal's format.
	journalSource = "journal-1"

	journalBatchBytes = 256 << 10
)

// journal remembers what earlier runs have copied. Comparing the clusters shows that they differ, but not which one has changed.
// With the journal, a round copies a change on Kafka, and leaves a change on Geminga alone.
//
// It is a map of texts, stored as the records of JournalTopic. That topic has a mark, and is written with stretches. So only a
// superuser can write to it, retention leaves it alone, and a write succeeds only if the writer has read all earlier ones.
// A journal is for one goroutine.
type journal struct {
	geminga *kafkaclient.Client

	exists  bool
	at      kafkaclient.Position // of the first record that has not been read
	entries map[string]string
}

func journalMark() string { return kafkaimport.Mark{Source: journalSource}.String() }

// load reads what is new. It takes Geminga's topics and their configs.
func (l *journal) load(ctx context.Context, target kafkaclient.Cluster, configs map[string]kafkaclient.Settings) error {
	t, exists := target.Topics[JournalTopic]
	if !exists && l.exists { // the list may be older than the topic
		again, err := l.geminga.Describe(ctx, JournalTopic)
		if err != nil {
			return err
		}
		t, exists = again.Topics[JournalTopic]
	} else if exists && configs[JournalTopic][kafkaimport.Config].Value != journalMark() {
		return fmt.Errorf("%w: the topic %s on Geminga lacks the config %s=%s, so this version of geminga migrate has not written it; "+
			"use the version that has, or delete the topic",
			migration.ErrBlocked, JournalTopic, kafkaimport.Config, journalMark())
	}
	if !exists || t.ID != l.at.TopicID {
		l.reset(t.ID)
	}
	l.exists = exists
	if !exists {
		return nil
	}
	return l.readNew(ctx)
}

func (l *journal) reset(id [16]byte) {
	l.at = kafkaclient.Position{Partition: kafkaclient.Partition{Topic: JournalTopic}, TopicID: id}
	l.entries = map[string]string{}
}

func (l *journal) readNew(ctx context.Context) error {
	end, err := l.append(ctx, nil)
	if err == nil && end < l.at.Offset { // Geminga has been restored from a backup
		l.reset(l.at.TopicID)
	}
	for err == nil && l.at.Offset < end {
		got := l.geminga.Fetch(ctx, gapWait, l.at)[0]
		if got.Err != nil || got.Next == l.at.Offset {
			return cmp.Or(got.Err, fmt.Errorf("%w for %s", kafkaclient.ErrUnreachable, JournalTopic))
		}
		for _, b := range got.Batches {
			err = cmp.Or(err, kafkabatch.Records(b.Data, func(r kafkabatch.Record) { l.entries[string(r.Key)] = string(r.Value) }))
		}
		l.at.Offset = got.Next
	}
	return err
}

// append stores records if the journal has no unread ones, and returns its end in either case.
func (l *journal) append(ctx context.Context, records []kafkabatch.RecordContent) (end int64, _ error) {
	s := kafkaimport.Stretch{Source: journalSource, After: l.at.Offset, Until: l.at.Offset + int64(len(records))}
	if len(records) > 0 {
		batch, err := kafkabatch.Build(records, time.Now().UnixMilli(), kafkabatch.None)
		if err != nil {
			return 0, err
		}
		binary.BigEndian.PutUint64(batch, uint64(s.After)) // the base offset, which the checksum does not cover
		s.Batches = []kafkaimport.Batch{{Data: batch}}
	}
	ends, errs := l.geminga.Import(ctx, []kafkaclient.Partition{l.at.Partition}, []kafkaimport.Stretch{s})
	return ends[0], errs[0]
}

func (l *journal) create(ctx context.Context) error {
	made, err := l.geminga.Create(ctx, false, kafkaclient.NewTopic{
		Name: JournalTopic, Partitions: 1, Replicas: -1, Configs: map[string]string{kafkaimport.Config: journalMark()},
	})
	if err := cmp.Or(err, made[JournalTopic].Err); errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("%w: another run has just created %s", kafkaclient.ErrUnreachable, JournalTopic) // retry from load
	} else if err != nil {
		return err
	}
	l.exists = true
	l.reset(made[JournalTopic].ID)
	return nil
}

// Get implements registrycopy.Journal.
func (l *journal) Get(name string) string { return l.entries[name] }

// Set implements registrycopy.Journal. It writes only the entries that differ.
func (l *journal) Set(ctx context.Context, entries map[string]string) error {
	return l.write(ctx, entries, func(name string) bool { return l.entries[name] != entries[name] })
}

// setIfEmpty lets the first of several runs decide. Get then returns what counts.
func (l *journal) setIfEmpty(ctx context.Context, entries map[string]string) error {
	return l.write(ctx, entries, func(name string) bool { return l.entries[name] == "" })
}

func (l *journal) write(ctx context.Context, entries map[string]string, pending func(name string) bool) error {
	for names := slices.Sorted(maps.Keys(entries)); ; {
		names = slices.DeleteFunc(names, func(name string) bool { return !pending(name) })
		if len(names) == 0 {
			return nil
		}
		if !l.exists {
			if err := l.create(ctx); err != nil {
				return err
			}
		}
		var records []kafkabatch.RecordContent
		for size := 0; len(records) < len(names) && size < journalBatchBytes; {
			name := names[len(records)]
			records = append(records, kafkabatch.RecordContent{Key: []byte(name), Value: []byte(entries[name])})
			size += len(name) + len(entries[name])
		}
		if _, err := l.append(ctx, records); err != nil {
			return err
		}
		if err := l.readNew(ctx); err != nil { // shows whether these records were stored, or another run's
			return err
		}
	}
}

// decode reports whether there is such an entry.
func (l *journal) decode(name string, into any) bool {
	return json.Unmarshal([]byte(l.entries[name]), into) == nil
}

func encode(v any) string {
	text, _ := json.Marshal(v) // of numbers and texts
	return string(text)
}

// digest stands for a value that readers of the journal's topic need not see, or that is long.
func digest(v any) string {
	sum := sha256.Sum256(fmt.Append(nil, v))
	return fmt.Sprintf("%x", sum[:16])
}

// The names of the entries. Package registrycopy has further ones.

// configsEntry has the configs of Kafka's topic as they were last copied.
func configsEntry(topic string) string { return "configs/" + topic }

// aclEntry is aclCopied or aclWithheld.
func aclEntry(a kafkaclient.ACL) string { return "acl/" + digest(a) }

// quotaEntry has the value that was last copied.
func quotaEntry(q kafkaclient.Quota) string { return "quota/" + digest(q.Name()) }

// entry is about the topic's present copy on Geminga. Another copy of the same name has other entries.
func (t *topic) entry(kind string) string { return fmt.Sprintf("%s/%x", kind, t.targetID) }

// The kinds of a topic's entries.
const (
	switchEnds       = "switch-ends"       // by partition, where the records from Kafka end
	rollbackProducer = "rollback-producer" // the producer id with which a rollback writes to Kafka
	rollbackStarts   = "rollback-starts"   // by partition, the offset on Geminga from which a rollback counts its records
)

// offsetsEntry has the digest of a group's offsets in a topic, from the last time that both clusters had the same ones.
func (t *topic) offsetsEntry(group string) string { return t.entry("offsets/" + digest(group)) }
