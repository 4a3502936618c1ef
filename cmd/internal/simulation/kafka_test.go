//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/model"
)

const transactionTimeout = 15 * time.Minute

var (
	reachedKafkaCommit   = newPath("team: commit a Kafka transaction")
	reachedKafkaAbort    = newPath("team: abort a Kafka transaction")
	reachedFencing       = newPath("team: a new producer fences an open transaction")
	reachedResume        = newPath("team: a group goes on from its committed offset")
	reachedDeleteRecords = newPath("team: delete records")
	reachedKafkaSearch   = newPath("team: search by a timestamp")
)

// administerByKafka repeats a call of Kafka's admin API, with a new client each time.
func (w *team) administerByKafka(call func(context.Context, *kadm.Client) error) {
	began := time.Now()
	w.retry(func(ctx context.Context) error {
		app := w.anyApplication()
		c := app.kafka()
		defer app.exit(c.Close)
		return call(ctx, kadm.NewClient(c))
	})
	if time.Since(began) > dialTimeout {
		w.awaitQuiet() // the client may have given up a request, and sent it again
	}
}

func (w *team) createByKafka(t *model.Topic) {
	configs := map[string]*string{}
	switch w.random.IntN(3) {
	case 0:
		t.Retention = 4 * w.unit
		configs["retention.ms"] = new(fmt.Sprint(t.Retention.Milliseconds()))
	case 1:
		t.Compacts, t.Segment = true, pick(w.actor, w.unit, w.unit, model.KafkaRetention)
		configs["cleanup.policy"], configs["segment.ms"] = new("compact"), new(fmt.Sprint(t.Segment.Milliseconds()))
	}
	defer w.begin("create %s with %d partitions by Kafka's protocol; retention %v, compacted after %v",
		t.Name.Local, len(t.Partitions), t.Retention, t.Segment)()
	w.administerByKafka(func(ctx context.Context, c *kadm.Client) error {
		_, err := c.CreateTopic(ctx, int32(len(t.Partitions)), -1, configs, kafkaName(t.Name))
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

func (w *team) deleteRecords(p *model.Partition, before *model.Record) {
	defer w.begin("delete the records of %s before %v", p.Name.Local, before)()
	var offsets kadm.Offsets
	offsets.AddOffset(kafkaName(p.Topic.Name), p.Index, before.Offset, -1)
	w.administerByKafka(func(ctx context.Context, c *kadm.Client) error {
		results, err := c.DeleteRecords(ctx, offsets)
		if err != nil {
			return err
		}
		return results.Error()
	})
	w.reach(reachedDeleteRecords)
}

func (w *team) producerOptions(more ...kgo.Opt) []kgo.Opt {
	codec := pick(w.actor, kgo.NoCompression(), kgo.SnappyCompression())
	return append(more, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec))
}

// send reports whether all records have got a receipt. One that has not may be stored all the same.
func (w *team) send(c *kgo.Client, p *model.Partition, records []*model.Record) (confirmed bool) {
	defer w.begin("produce %v to %s by Kafka's protocol", records, p.Name.Local)()
	var batch []*kgo.Record
	for _, r := range records {
		r.Timestamp += pick[int64](w.actor, 0, 0, 7, -20_000)
		k := &kgo.Record{Topic: kafkaName(p.Topic.Name), Partition: p.Index, Value: []byte(r.Value), Timestamp: time.UnixMilli(r.Timestamp)}
		if r.Key != "" {
			k.Key = []byte(r.Key)
		}
		batch = append(batch, k)
	}
	err := c.ProduceSync(context.Background(), batch...).FirstErr()
	if err != nil {
		w.sendFailed(records, err)
	}
	for i, r := range records {
		w.Store(p, r)
		if err == nil {
			w.LearnOffset(p, r, batch[i].Offset)
		}
	}
	return err == nil
}

// sendFailed is for a client that repeats its sends.
func (w *team) sendFailed(records []*model.Record, err error) {
	w.note("that fails: %v", err)
	if w.quietSince(records[0].Stored) {
		w.Fatalf("a send fails in a cluster without faults: %v", err)
	}
	w.giveUp(records)
}

// giveUp waits until the records are stored or never will be, so that they have a place in the order of their partition.
func (w *team) giveUp(records []*model.Record) {
	for _, r := range records {
		if r.Txn == nil {
			r.Txn = &model.Transaction{Name: r.Value, Outcome: model.Unknown}
		}
	}
	w.awaitQuiet()
}

func (w *team) produceByKafka(p *model.Partition) {
	app := w.anyApplication()
	c := app.kafka(w.producerOptions()...)
	defer app.exit(c.Close)
	w.send(c, p, w.newRecords(p, nil, 3))
}

func (w *team) beginByKafka(t *model.Topic, txn *model.Transaction) {
	defer w.begin("begin %s by Kafka's protocol", txn.Name)()
	options := w.producerOptions(kgo.TransactionalID(txn.Name), kgo.TransactionTimeout(transactionTimeout))
	app := w.anyApplication()
	c := app.kafka(options...)
	w.retry(func(context.Context) error { return c.BeginTransaction() })
	whole := true
	for _, p := range t.Partitions {
		whole = whole && w.send(c, p, w.newRecords(p, txn, 3))
	}
	txn.End = func(commit bool) {
		var err error
		crashes := !whole || !commit && w.oneIn(2)
		if !crashes {
			err = c.EndTransaction(context.Background(), kgo.TransactionEndTry(commit))
		}
		app.Kill()
		c.Close()
		switch {
		case crashes || err != nil:
			w.note("its producer is replaced; error: %v", err)
			w.fence(options)
			txn.Outcome = model.Aborted
			if commit && !crashes {
				txn.Outcome = model.Unknown
			}
		case commit:
			txn.Outcome = model.Committed
			w.reach(reachedKafkaCommit)
		default:
			txn.Outcome = model.Aborted
			w.reach(reachedKafkaAbort)
		}
	}
}

// fence starts the next producer with a transactional id, which ends the transaction of the last.
func (w *team) fence(options []kgo.Opt) {
	w.retry(func(ctx context.Context) error {
		app := w.anyApplication()
		c := app.kafka(options...)
		defer app.exit(c.Close)
		_, _, err := c.ProducerID(ctx)
		return err
	})
	w.reach(reachedFencing)
}

// consumer returns a client that reads committed records, often through the broker of its rack.
func (app *application) consumer(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(pick[int32](app.actor, 200, 1<<20)))
	if !app.oneIn(3) {
		app.note("it names its rack, %s", app.zone.name)
		options = append(options, kgo.Rack(app.zone.name))
	}
	return app.kafka(options...)
}

// poll waits at most a second.
func (w *team) poll(c *kgo.Client) []*kgo.Record {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	fetches := c.PollFetches(ctx)
	fetches.EachError(func(_ string, partition int32, err error) {
		if !errors.Is(err, context.DeadlineExceeded) {
			w.note("partition %d: %v", partition, err)
			time.Sleep(100 * time.Millisecond)
		}
	})
	// The last chunk of a message whose first one is gone comes with a header that says so, and counts as missing.
	return slices.DeleteFunc(fetches.Records(), func(r *kgo.Record) bool {
		return len(r.Headers) > 0 && r.Headers[0].Key == kafkabatch.UnconvertedHeader
	})
}

func delivered(r *kgo.Record) model.Delivered {
	return model.Delivered{Key: string(r.Key), Value: string(r.Value), Offset: r.Offset}
}

// fetchToEnd polls until nothing is due, and then once more for what must not come.
func (w *team) fetchToEnd(c *kgo.Client, readings ...*reading) {
	for last := false; ; {
		for _, r := range w.poll(c) {
			readings[slices.IndexFunc(readings, func(g *reading) bool { return g.partition.Index == r.Partition })].add(delivered(r))
		}
		done := !slices.ContainsFunc(readings, func(g *reading) bool { return !g.done() })
		if done && last {
			return
		}
		last = done
	}
}

// commit is the least offset that a group can have in a partition. A commit that a cut has held back may undo later ones of the same
// episode.
type commit struct {
	offset  int64
	episode int
}

// readByKafka is one run of an application. It reads all partitions to their ends, and finishes with some of the records.
func (w *team) readByKafka(t *model.Topic, r *model.Reader) {
	began, app := time.Now(), w.anyApplication()
	c := app.consumer(w.startOf(t, r)...)
	defer app.exit(c.Close)
	var readings []*reading
	for _, p := range t.Partitions {
		readings = append(readings, w.newReading(r, p))
	}
	w.fetchToEnd(c, readings...)
	finished := map[*model.Partition]*model.Record{}
	for _, g := range readings {
		at, got := r.Places[g.partition.Index], g.check()
		g.noteRemoved()
		if least := w.commits[at].offset; len(got) > 0 && at.Offset >= 0 && r.Kind != model.OwnOffsets {
			if got[0].Offset < least {
				w.Fatalf("the %s %s has committed %d in %s, and gets %v", r.Kind, r.Name, least, g.partition.Name.Local, got[0])
			}
			w.reach(reachedResume)
		}
		if n := w.random.IntN(len(got) + 1); n > 0 && got[n-1].Number >= at.Next {
			at.Next, finished[g.partition] = got[n-1].Number+1, got[n-1]
		}
	}
	if r.Kind != model.OwnOffsets {
		w.commitOffsets(c, r, finished)
		return
	}
	// A fetch has no receipt for the place that the topic keeps for it, so the reader is owed only what retention keeps.
	for p, last := range finished {
		r.Places[p.Index].Offset = last.Offset + 1
	}
	r.Active = began
}

func (w *team) startOf(t *model.Topic, r *model.Reader) []kgo.Opt {
	name := kafkaName(t.Name)
	if r.Kind == model.Group {
		options := []kgo.Opt{kgo.ConsumerGroup(r.Name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit()}
		if len(t.Partitions) == 2 { // both protocols, and always the same for a group
			options = append(options, kgo.ServerSideBalancer())
		}
		return options
	}
	var committed kadm.OffsetResponses
	if r.Kind == model.Assigned {
		w.administerByKafka(func(ctx context.Context, c *kadm.Client) (err error) {
			committed, err = c.FetchOffsets(ctx, r.Name)
			if errors.Is(err, kerr.GroupIDNotFound) {
				return nil
			}
			return errors.Join(err, committed.Error())
		})
	}
	offsets := map[int32]kgo.Offset{}
	for _, p := range t.Partitions {
		from := r.Places[p.Index].Offset
		if stored, ok := committed.Lookup(name, p.Index); ok {
			from = stored.At
		} else if r.Kind == model.Assigned {
			from = -1
		}
		offsets[p.Index] = kgo.NewOffset().AtStart()
		if from >= 0 {
			offsets[p.Index] = kgo.NewOffset().At(from)
		}
	}
	return []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{name: offsets}), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	}
}

// commitOffsets makes one attempt. A member that has lost its session cannot commit at all.
func (w *team) commitOffsets(c *kgo.Client, r *model.Reader, finished map[*model.Partition]*model.Record) {
	if len(finished) == 0 {
		return
	}
	began, episode := time.Now(), w.currentEpisode()
	var records []*kgo.Record
	for p, last := range finished {
		records = append(records, &kgo.Record{Topic: kafkaName(p.Topic.Name), Partition: p.Index, Offset: last.Offset, LeaderEpoch: -1})
		w.note("it commits %d in %s", last.Offset+1, p.Name.Local)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var err error
	if r.Kind == model.Group {
		err = c.CommitRecords(ctx, records...)
	} else {
		var offsets kadm.Offsets
		for _, record := range records {
			offsets.AddOffset(record.Topic, record.Partition, record.Offset+1, -1)
		}
		err = kadm.NewClient(c).CommitAllOffsets(ctx, r.Name, offsets)
	}
	w.ApplyRules()
	if err != nil {
		w.note("that fails: %v", err)
		return
	}
	r.Active = began
	for p, last := range finished {
		at := r.Places[p.Index]
		if before := w.commits[at]; episode == 0 || before.episode != episode || at.Offset < 0 {
			w.commits[at] = commit{last.Offset + 1, max(episode, w.currentEpisode())}
		}
		at.Offset = last.Offset + 1
		at.BeginHolding(p, nil)
	}
	w.ApplyRules()
}

func (w *team) searchByKafka(p *model.Partition, millis int64) {
	defer w.begin("search %s for the timestamp %d", p.Name.Local, millis)()
	app := w.anyApplication()
	from := map[string]map[int32]kgo.Offset{kafkaName(p.Topic.Name): {p.Index: kgo.NewOffset().AfterMilli(millis)}}
	c := app.consumer(kgo.ConsumePartitions(from), kgo.ConsumeResetOffset(kgo.NewOffset().AfterMilli(millis)))
	defer app.exit(c.Close)
	g := w.newSearch(model.OwnOffsets, p, func(r *model.Record) bool { return r.Timestamp >= millis })
	w.fetchToEnd(c, g)
	g.check()
	w.reach(reachedKafkaSearch)
}
