//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
)

// replay is new readers of both protocols, which read what the topics still have. Most of that is in the object store.
type replay struct {
	*load
	name  string
	at    place
	until time.Time // what was acknowledged before this must be there
	// trimmed returns up to when retention may have acted, and compactions may have seen records.
	trimmed func() time.Time
	missing kind
}

// run returns the readers of the logs and of the compacted topic with Kafka's protocol.
func (p *replay) run() (logs, table *reader) {
	reader := func(what string, topics ...string) *reader {
		return p.history.newReader(p.name+", "+what, onceInOrder, p.streamsOf(topics...))
	}
	logs, table = reader("Kafka", logTopics()...), reader("Kafka, compacted", compactedTopic)
	pulsarLogs, pulsarTable := reader("Pulsar", logTopics()...), reader("Pulsar, compacted", compactedTopic)
	var all sync.WaitGroup
	all.Go(func() { p.checkLog(logs, p.byKafka(logs, logTopics()...)) })
	all.Go(func() { p.checkTable(table, p.byKafka(table, compactedTopic)) })
	all.Go(func() { p.checkLog(pulsarLogs, p.byPulsar(pulsarLogs, client.ReaderOptions{Topics: logTopics()})) })
	all.Go(func() {
		o := client.ReaderOptions{Topics: []string{compactedTopic}, ReadCompacted: true}
		p.checkTable(pulsarTable, p.byPulsar(pulsarTable, o))
	})
	for _, isDenied := range []func(context.Context, place) error{p.kafkaIsDenied, p.pulsarIsDenied} {
		p.found.check(noService, p.name, retry(p.opts.patience, func(ctx context.Context) error { return isDenied(ctx, p.at) }))
	}
	all.Wait()
	return logs, table
}

func (p *replay) byKafka(r *reader, topics ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		c, err := p.kafkaClient(p.at, r.name, kgo.ConsumeTopics(topics...), kgo.RequestTimeoutOverhead(10*time.Second))
		if err == nil {
			p.poll(ctx, c, r, 0)
		}
		return err
	}
}

func (p *replay) byPulsar(r *reader, o client.ReaderOptions) func(context.Context) error {
	return func(ctx context.Context) error { return p.read(ctx, p.at, r, o) }
}

// readUntil reads until done returns nil, or patience ends.
func (p *replay) readUntil(r *reader, read func(context.Context) error, done func() error) error {
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- read(ctx) }()
	err := retry(p.opts.patience, func(context.Context) error { return done() })
	stop()
	p.found.check(noService, r.name, <-ended)
	return err
}

func (p *replay) checkLog(r *reader, read func(context.Context) error) {
	// A record that the reader lacks is excused only if retention can have deleted it before the reader came to it.
	began := p.trimmed()
	p.found.check(p.missing, r.name, p.readUntil(r, read, func() error {
		trimmed := slices.MinFunc([]time.Time{p.trimmed(), began.Add(p.opts.retention() / 2)}, time.Time.Compare)
		return r.missing(trimmed.Add(-p.opts.retention()), p.until)
	}))
}

func (p *replay) checkTable(r *reader, read func(context.Context) error) {
	if p.found.check(p.missing, r.name, p.readUntil(r, read, func() error { return r.caughtUp(p.until) })) {
		p.found.check(wrongView, r.name, r.wrongView(p.trimmed()))
	}
}

func (l *load) replayFrom(z *zone) (logs, table *reader) {
	return (&replay{load: l, name: "replay", at: l.in(z), until: time.Now(), trimmed: time.Now, missing: lost}).run()
}

// restore brings the newest scheduled backup into an empty standalone, and reads it. It returns the UUID of that cluster.
func (l *load) restore(notBefore time.Time) (uuid string, err error) {
	var backup adminclient.Backup
	if err := retry(l.opts.patience+l.opts.retention(), func(ctx context.Context) error {
		list, err := l.admin(time.Minute, l.brokers()...).Backups(ctx, "")
		if n := len(list.Backups); n > 0 && list.Backups[n-1].Time.After(notBefore) {
			backup = list.Backups[n-1]
			return nil
		}
		return errors.Join(errors.New("no backup has been taken since the upgrade"), err)
	}); err != nil {
		return "", err
	}
	listed := time.Now()
	if err := l.spare.start(); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, l.spare.Term(l.opts.patience)) }()
	ctx, cancel := context.WithTimeout(context.Background(), 2*l.opts.patience)
	defer cancel()
	if err := l.spare.WaitReady(ctx); err != nil {
		return "", err
	}
	admin := l.admin(time.Minute, l.spare)
	result, err := backupJob(ctx, admin, adminclient.BackupRequest{Kind: "restore", Backup: backup.ID})
	if err != nil || result.Restored == nil || result.MissingLedgers > 0 {
		return "", errors.Join(fmt.Errorf("the backup %s is not restored: %+v", backup.ID, result), err)
	}
	log.Printf("restored the backup of %s: %d partitions, %d KiB", backup.Time.Local().Format(time.TimeOnly),
		result.Restored.Partitions, result.Restored.Bytes>>10)
	list, err := admin.Backups(ctx, "")
	taken := slices.MinFunc([]time.Time{listed, backup.Time.Add(15 * time.Second)}, time.Time.Compare)
	p := &replay{
		load: l, name: "restored cluster", at: place{brokers: []*machine{l.spare}}, until: backup.Time, missing: notRestored,
		trimmed: func() time.Time { return taken },
	}
	p.run()
	return list.Cluster, errors.Join(err, p.checkSegments())
}

// checkSegments reads all segments of the scalable topic side by side.
func (p *replay) checkSegments() error {
	var o client.ReaderOptions
	err := retry(p.opts.patience, func(ctx context.Context) error {
		all, err := p.segments(ctx, p.at.brokers, true)
		for _, s := range all {
			o.Topics = append(o.Topics, s.topic())
		}
		return err
	})
	if err == nil {
		r := p.history.newReader(p.name+", scalable topic", anyOrder, p.streamsOf(scalableTopic))
		p.checkLog(r, p.byPulsar(r, o))
	}
	return err
}

func backupJob(ctx context.Context, admin *adminclient.Client, r adminclient.BackupRequest) (adminclient.BackupResult, error) {
	job, err := admin.StartBackupJob(ctx, r)
	for err == nil && job.Running {
		pause(ctx, pace)
		job, err = admin.BackupJob(ctx, job.ID)
	}
	if err == nil && job.Error != "" {
		err = errors.New(job.Error)
	}
	return job.BackupResult, err
}

// checkFeatures fails if a feature was switched on and has done nothing, because the other checks would then prove less.
func (l *load) checkFeatures(began time.Time) {
	logs, table := l.replayFrom(l.zones[0])
	// Retention deletes whole ledgers, after the subscriptions and Kafka's fetches have moved on.
	limit := time.Now().Add(-l.opts.retention() - 5*time.Minute)
	for _, s := range logs.streams {
		if oldest := logs.oldest(s); oldest.Before(limit) {
			l.found.add(notUsed, "retention", "%s still has a record of %s", s.name, oldest.Format(time.TimeOnly))
		}
	}
	log.Printf("after %v, the topics have %.0f %% of their records, and the compacted topic %.0f %%",
		time.Since(began).Round(time.Second), 100*logs.share(), 100*table.share())
	if logs.share() > 0.9 && time.Since(began) > l.opts.retention()+2*time.Minute {
		l.found.add(notUsed, "retention", "the topics have %.0f %% of their records", 100*logs.share())
	}
	if table.share() > 0.5 {
		l.found.add(notUsed, "compaction", "the topic has %.0f %% of its records", 100*table.share())
	}
	if l.reshaped.Load() < 2 {
		l.found.add(notUsed, "scalable topic", "it was split or merged %d times", l.reshaped.Load())
	}
}

// checkStore needs the load to run, because retention soon deletes all offloaded ledgers of an idle topic.
func (l *load) checkStore() {
	admin := l.admin(time.Minute, l.brokers()...)
	for _, topic := range logTopics() {
		l.found.check(notUsed, "offloading", retry(l.opts.patience, func(ctx context.Context) error {
			var stats adminclient.InternalStats
			err := admin.Do(ctx, "GET", "/admin/v2/persistent/public/default/"+topic+"-partition-0/internalStats", nil, &stats)
			if err == nil && !slices.ContainsFunc(stats.Ledgers, func(l adminclient.Ledger) bool { return l.Offloaded }) {
				err = fmt.Errorf("%s has no offloaded ledger", topic)
			}
			return err
		}))
	}
	l.found.check(daemonFault, "object store", retry(l.opts.patience, func(ctx context.Context) error {
		stores, err := admin.Stores(ctx)
		if len(stores.Problems) > 0 {
			return fmt.Errorf("%q", stores.Problems)
		}
		return err
	}))
}
