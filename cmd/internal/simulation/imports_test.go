//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/model"
)

const importSource = "kafka/topic"

var (
	reachedImport      = newPath("imports: a stretch with records is stored")
	reachedImportAgain = newPath("imports: a stretch that comes again is not stored")
)

// moveFromKafka gives a new topic the history of one on a Kafka. Its records are then owed like any others.
func (w *team) moveFromKafka(t *model.Topic) {
	w.alterConfig(t, kadm.AlterConfig{Name: kafkaimport.Config, Value: new(kafkaimport.Mark{Source: importSource}.String())})
	for _, p := range t.Partitions {
		s := kafkaimport.Stretch{Source: importSource, Start: pick[int64](w.actor, 0, 1000)}
		s.Until = s.Start
		for range 1 + w.random.IntN(3) {
			for range w.random.IntN(4) {
				newRecord := func(txn *model.Transaction) *model.Record { return w.newRecords(p, txn, 1)[0] }
				w.AddHistory(w.random, p, &s, newRecord, func(r *model.Record) []byte { return []byte(r.Value) })
			}
			s.Until += pick[int64](w.actor, 0, 1, 9)
			w.importStretch(p, &s)
			if w.oneIn(3) {
				w.move(p.Name)
				w.importStretch(p, &s)
				w.reach(reachedImportAgain)
			}
			s.After, s.Batches = s.Until, nil
		}
	}
	w.alterConfig(t, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: kafkaimport.Config})
}

// importStretch repeats a stretch until it is answered. The partition must then end where the stretch does.
func (w *team) importStretch(p *model.Partition, s *kafkaimport.Stretch) {
	defer w.begin("import %d batches into %s, from offset %d to %d", len(s.Batches), p.Name.Local, max(s.After, s.Start), s.Until)()
	w.retry(func(ctx context.Context) error {
		end, err := w.sendStretch(ctx, p, s)
		if err == nil && end != s.Until {
			w.Fatalf("%s ends at %d after a stretch from %d to %d", p.Name.Local, end, s.After, s.Until)
		}
		return err
	})
	if len(s.Batches) > 0 {
		w.reach(reachedImport)
	}
}

func (w *team) sendStretch(ctx context.Context, p *model.Partition, s *kafkaimport.Stretch) (end int64, _ error) {
	app, name, versions := w.anyApplication(), kafkaName(p.Topic.Name), kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), kafkaimport.MaxVersion)
	c := app.kafka(kgo.MaxVersions(versions))
	defer app.exit(c.Close)
	topics, err := kadm.NewClient(c).ListTopics(ctx, name)
	partition, found := topics[name].Partitions[p.Index]
	if err != nil || !found || partition.Err != nil {
		return 0, errors.Join(fmt.Errorf("%s has no leader", p.Name.Local), err, partition.Err)
	}
	request := &kmsg.ProduceRequest{TransactionID: new(kafkaimport.TransactionalID), Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Index, Records: s.Encode()}}},
	}}
	answer, err := request.RequestWith(ctx, c.Broker(int(partition.Leader)))
	if err != nil {
		return 0, err
	}
	stored := answer.Topics[0].Partitions[0]
	return stored.BaseOffset, kerr.ErrorForCode(stored.ErrorCode)
}
