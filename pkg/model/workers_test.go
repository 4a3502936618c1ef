package model

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
)

// deliveryLimit is the default of share.delivery.count.limit.
const deliveryLimit = 5

// workers are those of a share group in one partition. They fail on some records every time, and are restarted.
type workers struct {
	*world
	reader    *Reader
	partition *Partition
	topicID   [16]byte

	got      map[int64]Delivered
	failures map[int64]int // has the offsets of the poison records
	handled  map[int64]bool
}

// readByFailingWorkers runs workers until the group has finished with every record. Each record must then have been handled, or
// be poison that has had all its deliveries and, if the group has a dead-letter topic, is there.
func (w *world) readByFailingWorkers(t *Topic, r *Reader) {
	admin := &shareRun{world: w, c: w.dialKafka(), reader: r}
	configs := map[string]string{"errors.deadletterqueue.topic.name": ""}
	var letters *Partition
	if w.oneIn(2) {
		letters = w.deadLetterTopic()
		configs["errors.deadletterqueue.topic.name"] = letters.Topic.Name.Local
		configs["errors.deadletterqueue.copy.record.enable"] = "true"
	}
	admin.configure(configs)
	topicID := admin.heartbeat(t, 0).Assignment.TopicPartitions[0].TopicID
	hangUp(admin.c.Conn)
	for _, p := range t.Partitions {
		f := &workers{
			world: w, reader: r, partition: p, topicID: topicID,
			got: map[int64]Delivered{}, failures: map[int64]int{}, handled: map[int64]bool{},
		}
		earlier := len(w.readDeadLetters(letters))
		for f.runOne() {
			w.pause(time.Millisecond) // the broker notices that the connection has ended
		}
		w.pause(time.Second) // for the dead letters
		f.check(letters != nil, w.readDeadLetters(letters)[earlier:])
	}
	w.ApplyRules()
}

// deadLetterTopic keeps everything, and is not among the topics of the random steps.
func (w *world) deadLetterTopic() *Partition {
	name, err := naming.ParseTopicName("dead-letters")
	w.must(err)
	if _, err := w.broker.Catalog.Describe(w.ctx(), name); errors.Is(err, catalog.ErrNoSuchTopic) {
		configs := map[string]string{policy.ConfigDeadLetters: "true", policy.ConfigRetentionMs: "-1"}
		_, err = w.kafka.ForREST().Topics.Create(w.ctx(), name, 1, configs)
		w.must(err)
	}
	return &Partition{Topic: &Topic{Name: name}, Name: name.WithPartition(0)}
}

// readDeadLetters returns nothing for nil.
func (w *world) readDeadLetters(p *Partition) []Delivered {
	if p == nil {
		return nil
	}
	c := w.dialKafka()
	defer hangUp(c.Conn)
	return w.fetchToEnd(c, p, -1)
}

// runOne runs a worker until it fails or gets nothing more. It reports whether another is needed.
func (f *workers) runOne() bool {
	s := &shareRun{world: f.world, c: f.dialKafka(), reader: f.reader, topic: f.topicID}
	defer hangUp(s.c.Conn)
	f.openPartition(s.c, f.partition)
	fetchesAhead := f.oneIn(2)
	for {
		offsets := f.fetch(s)
		if len(offsets) == 0 {
			return false
		}
		if fetchesAhead {
			offsets = append(offsets, f.fetch(s)...)
		}
		for i, offset := range offsets {
			if _, poison := f.failures[offset]; poison {
				f.fail(s, offset, offsets[i:])
				return true
			}
			f.handled[offset] = true
			s.answer(f.partition, accept, offset)
		}
	}
}

func (f *workers) fetch(s *shareRun) []int64 {
	const mostPoison = 2
	offsets, _ := s.fetch(f.partition, nil, nil)
	for _, offset := range offsets {
		d, whole := s.lastFetched[offset]
		if _, known := f.got[offset]; whole && !known && len(f.failures) < mostPoison && f.oneIn(4) {
			f.failures[offset] = 0
		}
		if f.handled[offset] {
			f.t.Fatalf("the %s %s has accepted the offset %d, and gets it again", f.reader.Kind, f.reader.Name, offset)
		}
		if whole {
			f.got[offset] = d
		}
	}
	return offsets
}

// fail ends a worker that holds some records, in one of the ways in which applications do.
func (f *workers) fail(s *shareRun, poison int64, held []int64) {
	f.failures[poison]++
	how := pick(f.world, "dies", "closes its consumer", "releases all, and closes its consumer")
	f.note("a worker of %s fails on the offset %d of %s, and %s", f.reader.Name, poison, f.partition.Name.Local, how)
	if f.failures[poison] > deliveryLimit {
		f.t.Fatalf("the %s %s gets the offset %d after its last delivery", f.reader.Kind, f.reader.Name, poison)
	}
	if how == "dies" {
		return
	}
	s.epoch = -1
	if how == "closes its consumer" {
		held = nil
	}
	s.answer(f.partition, release, slices.Sorted(slices.Values(held))...)
}

func (f *workers) check(hasDeadLetters bool, letters []Delivered) {
	var all []Delivered
	var wanted, written []string
	for _, offset := range slices.Sorted(maps.Keys(f.got)) {
		d := f.got[offset]
		all = append(all, d)
		switch failures, poison := f.failures[offset]; {
		case !poison && !f.handled[offset], poison && failures == 0:
			f.t.Fatalf("the %s %s has given up the offset %d, which no worker has failed on", f.reader.Kind, f.reader.Name, offset)
		case poison && hasDeadLetters:
			wanted = append(wanted, fmt.Sprintf("%s=%s", d.Key, d.Value))
		}
	}
	for _, d := range letters {
		written = append(written, fmt.Sprintf("%s=%s", d.Key, d.Value))
	}
	slices.Sort(wanted)
	slices.Sort(written)
	if !slices.Equal(wanted, written) {
		f.t.Fatalf("the %s %s has the dead letters %.30q, want %.30q", f.reader.Kind, f.reader.Name, written, wanted)
	}
	at, records := f.reader.Places[f.partition.Index], f.world.Check(f.reader, f.partition, all)
	f.note("the workers of %s finish with %v of %s", f.reader.Name, records, f.partition.Name.Local)
	at.BeginSharing(f.partition, records)
	for _, r := range records {
		if at.Finished[r] {
			f.t.Fatalf("the %s %s has finished with %v, and gets it again", f.reader.Kind, f.reader.Name, r)
		}
		at.Finished[r] = true
		delete(at.Held, r)
	}
}

// answer gives the same acknowledgement for some offsets.
func (s *shareRun) answer(p *Partition, kind int8, offsets ...int64) {
	acks := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p.Index}
	for _, offset := range offsets {
		acks.AcknowledgementBatches = append(acks.AcknowledgementBatches, ackOf(offset, kind))
	}
	s.send(acks)
}
