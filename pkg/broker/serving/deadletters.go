package serving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/topic"
)

// The owner of a partition sends the dead letters of its share groups, whether or not they have members. It does not give up
// while the partition is open. The sweeper opens a closed one that has any.

// The pause after a failure doubles between these two.
const (
	minDeadLetterPause = 100 * time.Millisecond
	maxDeadLetterPause = 10 * time.Second
)

var errNoShareGroups = errors.New("the broker that owns the topic has no kafkaListeners")

// DeadLetterSource is a share group's part in a partition that this broker owns.
type DeadLetterSource struct {
	*sharepartition.Partition
	Group string
	Topic naming.TopicName // of the partition
	Log   sharepartition.Log
	// Retains says that the topic has a retention, and so still has a record after the group has finished it.
	Retains bool
}

// sendDeadLetters returns when no record of the group waits any more, or its subscription has ended.
func (ts *Registry) sendDeadLetters(lt *Loaded, group string, p *sharepartition.Partition) {
	ctx, pause := ts.life.Context, minDeadLetterPause
	var logged time.Time
	for {
		err := ts.trySendDeadLetters(ctx, lt, group, p)
		if p.EndDeadLetters(err) {
			return
		}
		if err == nil {
			pause = minDeadLetterPause
			continue
		}
		if time.Since(logged) >= time.Minute {
			logged = time.Now()
			ts.opts.Logger.Warn("dead letters of a share group are not written yet", "topic", lt.FullName, "group", group, "reason", err)
		}
		if !jobs.Receive(ctx, time.After(pause)) {
			return
		}
		pause = min(2*pause, maxDeadLetterPause)
	}
}

func (ts *Registry) trySendDeadLetters(ctx context.Context, lt *Loaded, group string, p *sharepartition.Partition) error {
	groups := ts.shareGroups.Load()
	switch {
	case p.Closed():
		return offsetlog.ErrClosed
	case groups == nil:
		return errNoShareGroups
	}
	open, log, err := ts.openLog(ctx, lt.Name) // it also keeps open a topic that the sweeper only visits
	if err != nil {
		return err
	}
	if open != lt {
		return errClosedMeanwhile
	}
	age, bytes := lt.policies.retention()
	from := DeadLetterSource{Partition: p, Group: group, Topic: lt.Name, Log: lt.shareLog(log), Retains: age != 0 && bytes != 0}
	return (*groups).SendDeadLetters(ctx, from)
}

// DeadLetters are what one call of PublishDeadLetters stores.
type DeadLetters struct {
	// Chunked says that the entries are the chunks of one message of Pulsar's. Otherwise each is one of Kafka's batches.
	Chunked bool
	// Entries is called when the topic has admitted the producer.
	Entries func(*Producer) ([][]byte, error)
}

// PublishDeadLetters stores letters in a topic that OpenLog has returned. The topic admits them as it would a producer, but no
// publish rate applies. It blocks, and checks no permission.
func (lt *Loaded) PublishDeadLetters(ctx context.Context, letters DeadLetters) error {
	sink, opened := &deadLetterSink{result: make(chan error, 1)}, make(chan error, 1)
	p := lt.topics.OpenProducer(&ProducerRequest{
		ProducerRequest: topic.ProducerRequest{
			Kafka: !letters.Chunked, Sink: sink, ClientVersion: "dead letters of a share group",
			Metadata: map[string]string{KeyExisting: "true"},
		},
		Topic: lt.Name, Client: sink, Identity: auth.Identity{Internal: true},
	}, func(err error) { opened <- err })
	if err := <-opened; err != nil {
		return err
	}
	defer p.Close(nil)
	entries, err := letters.Entries(p)
	if err != nil {
		return err
	}
	p.Loaded.Exec.PostFunc(func() { sink.publish(p, entries, letters.Chunked) })
	select {
	case err := <-sink.result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// deadLetterSink stands for the connection of a producer that publishes once. The topic's executor owns it.
type deadLetterSink struct {
	result     chan error
	unanswered int
	err        error
}

func (s *deadLetterSink) CloseProducer(uint64)        {}
func (s *deadLetterSink) Probe(done func(alive bool)) { done(true) }
func (s *deadLetterSink) Gone() bool                  { return false }

func (s *deadLetterSink) Receipts(rs []topic.Receipt) {
	for i := range rs {
		s.err = cmp.Or(s.err, rs[i].Err)
	}
	s.unanswered -= len(rs)
	if s.unanswered == 0 {
		s.result <- s.err
	}
}

func (s *deadLetterSink) publish(p *Producer, entries [][]byte, chunked bool) {
	lt, now := p.Loaded, time.Now()
	if !lt.Topic.Trimmer().KeepsNewMessages() {
		s.result <- fmt.Errorf("%s has no retention and no subscription, so it would not keep them", lt.FullName)
		return
	}
	var messages []topic.Message
	for _, entry := range entries {
		m := topic.Message{Producer: p.InTopic, Payload: ledger.Payload{Data: entry}, Messages: 1, LeaderEpoch: -1}
		if chunked {
			m.Chunk, m.PublishTime = true, uint64(entryformat.PublishTime(entry))
		} else {
			k := lt.Policies().Kafka
			m.Messages, m.AppendTime = kafkabatch.HeaderOf(entry).Records, k != nil && k.AppendTime
		}
		lt.In.Add(int64(m.Messages), int64(len(entry)))
		messages = append(messages, m)
	}
	s.unanswered = len(messages)
	lt.Topic.Publish(messages, now)
}
