//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/model"
)

// deliveryLimit is the default of share.delivery.count.limit.
const deliveryLimit = 5

var (
	reachedWorkerFails = newPath("workers: one fails on a record")
	reachedDeadLetter  = newPath("workers: a record on which they fail has a dead letter")
	reachedBystander   = newPath("workers: a record is accepted that a failing worker had held")
)

// workers are those of a share group with a dead-letter topic. They fail on some records every time, and are restarted. A fault
// also ends deliveries, so only without one are the counts exact. In any case each record is accepted or has a letter.
type workers struct {
	*team
	reader   *model.Reader
	readings []*reading
	failures map[*model.Record]int   // has the records on which they fail
	letters  map[*model.Record]int64 // the offset of each one's first letter
}

// readByFailingWorkers runs workers until the group has finished with every record.
func (w *team) readByFailingWorkers(p *model.Partition) {
	t := p.Topic
	i := slices.IndexFunc(t.Readers, func(r *model.Reader) bool { return r.Fails })
	if i < 0 {
		i = len(t.Readers)
		w.addWorkers(t)
	}
	w.readWith(t, t.Readers[i])
}

func (w *team) deadLetterTopic() string { return fmt.Sprint(w.namespace, "/dead-letters") }

// addWorkers gives the group a new name, by which its letters are told from those about a deleted topic.
func (w *team) addWorkers(t *model.Topic) {
	r := t.AddReader(model.ShareGroup)
	w.serial++
	r.Name, r.Fails = fmt.Sprint(t.Name.Local, "-workers-", w.serial), true
	w.workers[r] = &workers{team: w, reader: r, failures: map[*model.Record]int{}, letters: map[*model.Record]int64{}}
	defer w.begin("give %s a dead-letter topic", r.Name)()
	w.administerByKafka(func(ctx context.Context, c *kadm.Client) error {
		configs := map[string]*string{policy.ConfigDeadLetters: new("true"), policy.ConfigRetentionMs: new("-1")}
		_, err := c.CreateTopic(ctx, 1, -1, configs, w.deadLetterTopic())
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

func (f *workers) finishAll(t *model.Topic) {
	f.configureShareGroup(f.reader.Name, map[string]string{
		"errors.deadletterqueue.topic.name": f.deadLetterTopic(), "errors.deadletterqueue.copy.record.enable": "true",
		"share.heartbeat.interval.ms": "1000", "share.session.timeout.ms": "5000", // a dead worker soon loses its partitions
	})
	f.readings = nil
	for _, p := range t.Partitions {
		f.readings = append(f.readings, f.newReading(f.reader, p))
	}
	app := f.anyApplication()
	letters := app.kafka(kgo.ConsumeTopics(f.deadLetterTopic()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer app.exit(letters.Close)
	for !f.runOne(letters) {
		f.reach(reachedWorkerFails)
	}
}

func (f *workers) finished() bool {
	f.ApplyRules()
	return !slices.ContainsFunc(f.readings, func(g *reading) bool { return len(f.reader.Due(g.partition)) > 0 })
}

// runOne runs a worker until it fails, or the group has finished.
func (f *workers) runOne(letters *kgo.Client) (finished bool) {
	var refused atomic.Bool
	app := f.anyApplication()
	c := app.kafka(kgo.ShareGroup(f.reader.Name), kgo.ConsumeTopics(kafkaName(f.readings[0].partition.Topic.Name)),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				refused.Store(true)
			}
		}))
	defer app.Kill()
	for {
		held := f.poll(c)
		accepted := f.acceptUntilFailure(held)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		err := c.FlushAcks(ctx)
		cancel()
		confirmed := !refused.Swap(false) && err == nil
		for _, record := range accepted {
			f.finishedFor[finish{f.reader, record}] = confirmed
		}
		if len(accepted) < len(held) {
			f.fail(app, c, held[len(accepted):])
			return false
		}
		if len(held) > 0 {
			continue
		}
		for _, letter := range f.poll(letters) {
			f.readLetter(letter)
		}
		if f.finished() {
			c.Close()
			return true
		}
	}
}

func (f *workers) acceptUntilFailure(held []*kgo.Record) (accepted []*model.Record) {
	for _, k := range held {
		g := f.readings[k.Partition]
		record, at := g.add(delivered(k)), f.reader.Places[k.Partition]
		f.ApplyRules()
		at.BeginSharing(g.partition, nil)
		if f.finishedFor[finish{f.reader, record}] {
			f.Fatalf("the %s %s has accepted %v, and gets it again", f.reader.Kind, f.reader.Name, record)
		}
		if f.failures[record] > 0 || !at.Finished[record] && k.DeliveryCount() == 1 && f.oneIn(6) {
			f.failures[record]++
			f.note("a worker fails on %v, in its delivery %d", record, k.DeliveryCount())
			if f.failures[record] > deliveryLimit && f.quietSince(record.Stored) {
				f.Fatalf("the %s %s gets %v after its last delivery", f.reader.Kind, f.reader.Name, record)
			}
			break
		}
		if k.DeliveryCount() > 1 {
			f.reach(reachedBystander)
		}
		f.note("a worker accepts %v", record)
		k.Ack(kgo.AckAccept)
		accepted, at.Finished[record] = append(accepted, record), true
	}
	return accepted
}

// fail ends a worker that holds some records, in one of the ways in which applications do.
func (f *workers) fail(app *application, c *kgo.Client, held []*kgo.Record) {
	switch f.random.IntN(3) {
	case 0:
		f.note("it dies")
		app.Kill()
		go c.Close()
		return
	case 1:
		f.note("it releases all")
		for _, k := range held {
			k.Ack(kgo.AckRelease)
		}
	}
	f.note("it closes its consumer")
	c.Close()
}

// identifyLetter returns nil for a letter of another group, and for one about a chunk or a record that a rule has removed.
func (f *workers) identifyLetter(letter *kgo.Record, headers map[string]string) (*model.Partition, *model.Record) {
	if _, chunk := headers[kafkabatch.UnconvertedHeader]; chunk || headers["__dlq.errors.group"] != f.reader.Name {
		return nil, nil
	}
	p := f.readings[sure(strconv.Atoi(headers["__dlq.errors.partition"]))].partition
	offset := sure(strconv.ParseInt(headers["__dlq.errors.offset"], 10, 64))
	if letter.Value == nil {
		f.ApplyRules()
		if record := p.ByOffset[offset]; slices.Contains(f.reader.Due(p), record) {
			f.Fatalf("the dead letter about %v has no copy of it", record)
		}
		return nil, nil
	}
	record := f.Identify(f.reader, p, delivered(letter))
	f.LearnOffset(p, record, offset)
	return p, record
}

func (f *workers) readLetter(letter *kgo.Record) {
	headers := map[string]string{}
	for _, h := range letter.Headers {
		headers[h.Key] = string(h.Value)
	}
	p, record := f.identifyLetter(letter, headers)
	first, known := f.letters[record]
	if record == nil || known && first == letter.Offset {
		return
	}
	deliveries := sure(strconv.Atoi(headers["__dlq.errors.delivery.count"]))
	switch quiet := f.quietSince(record.Stored); {
	case f.finishedFor[finish{f.reader, record}] && !known && f.failures[record] == 0:
		f.Fatalf("%s has accepted %v, and it has a dead letter", f.reader.Name, record)
	case deliveries < deliveryLimit:
		f.Fatalf("%s has given up %v after %d deliveries", f.reader.Name, record, deliveries)
	case quiet && f.failures[record] == 0:
		f.Fatalf("%s has given up %v, which no worker has failed on", f.reader.Name, record)
	case quiet && known:
		f.Fatalf("%v has two dead letters in a cluster without faults", record)
	case !known:
		f.note("%v has a dead letter", record)
		f.letters[record], f.reader.Places[p.Index].Finished[record] = letter.Offset, true
		f.reach(reachedDeadLetter)
	}
}
