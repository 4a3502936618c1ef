//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const kafkaTopic = "by-kafka"

// kafkaLoad is an idempotent producer whose values are their offsets, and a member of a group. The member also reads a topic of
// Pulsar's load, and commits what it has read.
type kafkaLoad struct {
	producer, member *kgo.Client
	patience         time.Duration
	receipts, acks   atomic.Int64
	stopProducing    context.CancelFunc
	producing        sync.WaitGroup
	mu               struct {
		sync.Mutex
		next   map[string]int64 // by topic: the member has had every offset before it
		faults []error
	}
}

// speaksKafka reports whether the job has Kafka's load too: an upgrade has, unless its first build lacks the listener.
func (j *job) speaksKafka() bool {
	if j.scenario().campaign != "upgrade" {
		return false
	}
	settings, _ := exec.Command(filepath.Join(j.FirstBin, "brokerd"), "config").Output() // if it does not run, the start says why
	return bytes.Contains(settings, []byte("kafkaListeners"))
}

func startKafkaLoad(c *cluster, pulsarsTopic string) (_ *kafkaLoad, err error) {
	l := &kafkaLoad{patience: c.job.Options.Patience}
	l.mu.next = map[string]int64{kafkaTopic: 0, pulsarsTopic: 0}
	seeds := kgo.SeedBrokers(strings.Split(addresses(c.brokers, 9092), ",")...)
	l.producer, err = kgo.NewClient(seeds, kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	if err := retry(l.patience, func(ctx context.Context) error {
		_, err := kadm.NewClient(l.producer).CreateTopic(ctx, 1, 3, nil, kafkaTopic)
		return err
	}); err != nil {
		return nil, err
	}
	l.member, err = kgo.NewClient(seeds, kgo.MetadataMinAge(100*time.Millisecond), kgo.ConsumerGroup("checked-by-kafka"),
		kgo.ConsumeTopics(kafkaTopic, pulsarsTopic), kgo.DisableAutoCommit(), kgo.FetchMaxWait(time.Second))
	if err != nil {
		return nil, err
	}
	var ctx context.Context
	ctx, l.stopProducing = context.WithCancel(context.Background())
	l.producing.Go(func() { l.produce(ctx) })
	go l.consume()
	return l, nil
}

func (l *kafkaLoad) fault(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.faults) < 10 {
		l.mu.faults = append(l.mu.faults, fmt.Errorf(format, args...))
	}
}

func (l *kafkaLoad) produce(ctx context.Context) {
	for n := int64(0); ctx.Err() == nil; n++ {
		l.producer.Produce(context.Background(), &kgo.Record{Topic: kafkaTopic, Value: fmt.Append(nil, n)},
			func(r *kgo.Record, err error) {
				l.receipts.Add(1)
				if err != nil || r.Offset != n {
					l.fault("Kafka's record %d got the offset %d and the error %v", n, r.Offset, err)
				}
			})
		time.Sleep(10 * time.Millisecond)
	}
}

// consume ends when the member is closed.
func (l *kafkaLoad) consume() {
	for ctx := context.Background(); ; {
		fetches := l.member.PollFetches(ctx)
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachError(func(topic string, _ int32, err error) { log.Printf("fetching %s: %v", topic, err) })
		fetches.EachRecord(l.note)
		if err := l.member.CommitUncommittedOffsets(ctx); err == nil {
			l.acks.Add(1)
		}
	}
}

// note allows a record to come again, as it does after a rebalance.
func (l *kafkaLoad) note(r *kgo.Record) {
	l.mu.Lock()
	next := l.mu.next[r.Topic]
	l.mu.next[r.Topic] = max(next, r.Offset+1)
	l.mu.Unlock()
	if r.Offset > next || r.Topic == kafkaTopic && string(r.Value) != strconv.FormatInt(r.Offset, 10) {
		l.fault("the group gets %.20q at offset %d of %s, and has had all before offset %d", r.Value, r.Offset, r.Topic, next)
	}
}

// progress waits for more receipts and commits than can have been under way.
func (l *kafkaLoad) progress() error {
	receipts, acks := l.receipts.Load(), l.acks.Load()
	return retry(l.patience, func(context.Context) error {
		if r, a := l.receipts.Load()-receipts, l.acks.Load()-acks; r < 10 || a < 2 {
			return fmt.Errorf("no service: Kafka's clients had %d receipts and %d commits in %v", r, a, l.patience)
		}
		return nil
	})
}

// check ends the load, and waits until the group has read and committed both topics to their ends. Pulsar's load must have ended.
func (l *kafkaLoad) check(v *verdict) error {
	l.stopProducing()
	l.producing.Wait()
	defer l.member.Close()
	err := retry(l.patience, func(ctx context.Context) error {
		if err := l.producer.Flush(ctx); err != nil {
			return err
		}
		return l.groupIsAtTheEnd(ctx)
	})
	v.Receipts, v.Acks = v.Receipts+l.receipts.Load(), v.Acks+l.acks.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	log.Printf("Kafka's group has read up to %v", l.mu.next)
	if l.mu.next[kafkaTopic] != l.receipts.Load() {
		err = errors.Join(err, fmt.Errorf("the group has read %d of Kafka's %d records", l.mu.next[kafkaTopic], l.receipts.Load()))
	}
	return errors.Join(err, errors.Join(l.mu.faults...))
}

func (l *kafkaLoad) groupIsAtTheEnd(ctx context.Context) error {
	lags, err := kadm.NewClient(l.producer).Lag(ctx, "checked-by-kafka")
	if err = errors.Join(err, lags.Error()); err != nil {
		return err
	}
	partitions := lags["checked-by-kafka"].Lag.Sorted()
	for _, p := range partitions {
		if p.Err != nil || p.Lag != 0 {
			return errors.Join(fmt.Errorf("the group has committed %d of %d in %s", p.Commit.At, p.End.Offset, p.Topic), p.Err)
		}
	}
	if len(partitions) != 2 {
		return fmt.Errorf("the group has %d partitions, not two", len(partitions))
	}
	return nil
}
