package model

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	topicpkg "geminga/pkg/topics/topic"
)

const maxTopics, maxReaders = 3, 4

func (w *world) step() {
	t := pick(w, w.Topics...)
	p := pick(w, t.Partitions...)
	switch n := w.random.IntN(110); {
	case n < 2:
		w.underLimits(t, p)
	case n < 36:
		w.produce(p, nil)
	case n < 42:
		w.beginTransaction(t)
	case n < 48:
		w.endTransaction()
	case n < 72:
		w.read(t)
	case n < 79:
		w.takeBreak()
	case n < 84:
		w.unload(p)
	case n < 88:
		w.restart(!w.oneIn(3), w.kafka != nil || w.oneIn(2))
	case n < 91:
		w.trim(p)
	case n < 94:
		w.compact(p)
	case n < 96:
		w.changePolicy(t)
	case n < 97:
		w.deleteSome(p)
	case n < 100:
		w.createTopic()
	case n < 106:
		w.searchTime(p)
	default:
		w.stepWithStore()
	}
}

// finish has every reader, and a new one of each protocol, read to the end.
func (w *world) finish() {
	for len(w.transactions) > 0 {
		w.endTransaction()
	}
	if w.kafka == nil {
		w.restart(false, true)
	}
	for _, t := range w.Topics {
		t.AddReader(Group)
		t.AddReader(ShareGroup)
		t.AddReader(ShareGroup).Fails = true
		t.AddReader(Subscription)
		t.AddReader(Subscription).ByKey = true
		for _, r := range t.Readers {
			if r.ByKey {
				w.readByKey(t, r, true)
			} else {
				w.readWith(t, r)
			}
		}
	}
}

// administer accepts what says that there is nothing to do.
func (w *world) administer(err error) {
	w.t.Helper()
	if !errors.Is(err, catalog.ErrNoSuchTopic) && !errors.Is(err, topicpkg.ErrCompacting) {
		w.must(err)
	}
}

func (w *world) unload(p *Partition) {
	w.note("unload %s", p.Name.Local)
	w.administer(w.broker.Services().Topics.Unload(w.ctx(), p.Name))
}

func (w *world) trim(p *Partition) {
	w.note("trim %s", p.Name.Local)
	w.administer(w.broker.Services().Topics.Trim(w.ctx(), p.Name))
}

func (w *world) createTopic() {
	if len(w.Topics) == maxTopics {
		return
	}
	name, err := naming.ParseTopicName(fmt.Sprint("t", len(w.Topics)))
	w.must(err)
	t := &Topic{Name: name, ByKafka: w.kafka != nil && w.oneIn(2)}
	for range 1 + w.random.IntN(2) {
		t.AddPartition()
	}
	w.Topics = append(w.Topics, t)
	w.registerSchemas(t)
	if t.ByKafka {
		w.createByKafka(t)
		if w.oneIn(2) {
			w.moveFromKafka(t)
		}
		return
	}
	w.note("create %s with %d partitions by Pulsar's REST API", name.Local, len(t.Partitions))
	w.must(w.broker.Catalog.CreatePartitions(w.ctx(), name, len(t.Partitions)))
}

// newRecord returns one that has not been sent. One of more than a chunk's size is a repetition of its name.
func (w *world) newRecord(p *Partition, txn *Transaction, chunks int) *Record {
	w.serial++
	r := &Record{Value: strings.Repeat(fmt.Sprintf("r%05d", w.serial), chunks), Offset: -1, Txn: txn, Chunked: chunks > 1}
	if !w.oneIn(4) {
		r.Key = pick(w, p.Keys...)
	}
	return r
}

func (w *world) produce(p *Partition, txn *Transaction) {
	if w.kafka != nil && w.oneIn(2) {
		w.produceByKafka(p, nil, txn)
	} else {
		w.produceByPulsar(p, nil, txn)
	}
}

// newTransaction returns nil if enough are open.
func (w *world) newTransaction() *Transaction {
	if len(w.transactions) == 2 {
		return nil
	}
	w.serial++
	txn := &Transaction{Name: fmt.Sprint("txn", w.serial)}
	w.transactions = append(w.transactions, txn)
	return txn
}

func (w *world) beginTransaction(t *Topic) {
	txn := w.newTransaction()
	if txn == nil {
		return
	}
	if w.kafka != nil && w.oneIn(2) {
		w.beginByKafka(t, txn)
	} else {
		w.beginByPulsar(t.Partitions, txn)
	}
}

func (w *world) endTransaction() {
	if len(w.transactions) == 0 {
		return
	}
	txn, commit := pick(w, w.transactions...), !w.oneIn(3)
	w.transactions = slices.DeleteFunc(w.transactions, func(other *Transaction) bool { return other == txn })
	w.note("end %s; by a commit: %t", txn.Name, commit)
	txn.End(commit)
	txn.Outcome = Aborted
	if commit {
		txn.Outcome = Committed
	}
	w.pause(time.Second) // Kafka's coordinator answers before the markers are written
}

// takeBreak lets time pass without any client. Open transactions time out.
func (w *world) takeBreak() {
	d := pick(w, 30*time.Minute, 2*time.Hour, 2*time.Hour, 6*time.Hour, 6*time.Hour, 6*time.Hour, Day, Day, 3*Day)
	w.note("pause for %v", d)
	w.abortAll()
	w.pause(d)
}

func (w *world) abortAll() {
	for _, txn := range w.transactions {
		txn.Outcome = Aborted
	}
	w.transactions = nil
}

func (w *world) read(t *Topic) {
	if len(t.Readers) == 0 || len(t.Readers) < maxReaders && w.oneIn(3) {
		kind := pick(w, Subscription, Subscription, Group, Group, ShareGroup, Assigned, OwnOffsets, Table)
		if kind == Table && slices.ContainsFunc(t.Readers, func(r *Reader) bool { return r.Kind == Table }) {
			kind = Assigned
		}
		r := t.AddReader(kind)
		r.Fails = r.Kind == ShareGroup && w.oneIn(2)
		r.ByKey = r.Kind == Subscription && w.oneIn(2)
	}
	w.readWith(t, pick(w, t.Readers...))
}

func (w *world) readWith(t *Topic, r *Reader) {
	switch {
	case r.ByKey:
		w.readByKey(t, r, w.oneIn(3))
	case r.Kind == Subscription:
		w.readByPulsar(t, r)
	case w.kafka != nil && r.Fails:
		w.readByFailingWorkers(t, r)
	case w.kafka != nil && r.Kind == ShareGroup:
		w.readByShareGroup(t, r)
	case w.kafka != nil && r.Kind == Table:
		w.readByTable(t, r)
	case w.kafka != nil:
		w.readByKafka(t, r)
	}
}

// compact is an administrator's, as for a table view. Only with cleanup.policy=compact may it take anything from Kafka's readers.
func (w *world) compact(p *Partition) {
	w.note("compact %s", p.Name.Local)
	w.administer(w.broker.Services().Topics.Compact(w.ctx(), p.Name))
	p.CompactedBefore = len(p.Records)
	if p.Topic.Compacts {
		p.Compact(func(*Record) bool { return true })
	}
	w.pause(time.Second)
}

func retentionPolicy(d time.Duration) *policy.Retention {
	switch d {
	case 0:
		return nil
	case ForEver:
		return &policy.Retention{Minutes: -1, MB: -1}
	}
	return &policy.Retention{Minutes: int32(d.Minutes()), MB: -1}
}

func (w *world) changePolicy(t *Topic) {
	policies := w.broker.Catalog.Policies
	switch w.random.IntN(4) {
	case 0:
		w.NamespaceRetention = pick(w, 0, Day, ForEver, ForEver)
		w.note("set the retention of the namespace to %v", w.NamespaceRetention)
		w.must(policies.EditNamespacePolicies(w.ctx(), namespace, func(p *policy.Policies) {
			p.Retention = retentionPolicy(w.NamespaceRetention)
		}))
	case 1:
		if t.ByKafka {
			return
		}
		t.Retention = pick(w, 0, Day, ForEver)
		w.note("set the retention of %s to %v", t.Name.Local, t.Retention)
		w.must(policies.EditTopicPolicies(w.ctx(), t.Name, func(p *policy.Policies) { p.Retention = retentionPolicy(t.Retention) }))
	case 2:
		t.TTL = pick(w, 0, 3*time.Hour, 20*time.Hour)
		w.note("set the TTL of %s to %v", t.Name.Local, t.TTL)
		w.must(policies.EditTopicPolicies(w.ctx(), t.Name, func(p *policy.Policies) {
			p.MessageTTL, p.BacklogQuotas = new(int32(t.TTL.Seconds())), nil
		}))
	default:
		t.TTL = 3 * time.Hour
		w.note("let a quota evict the backlogs of %s after %v", t.Name.Local, t.TTL)
		quota := &policy.BacklogQuota{Seconds: int32(t.TTL.Seconds()), Action: policy.EvictBacklog}
		w.must(policies.EditTopicPolicies(w.ctx(), t.Name, func(p *policy.Policies) {
			p.MessageTTL, p.BacklogQuotas = nil, map[string]*policy.BacklogQuota{policy.QuotaOfAge: quota}
		}))
	}
	w.pause(time.Second)
}

// underLimits produces and reads while the tenant's rates hold both back. That must delay records, and change nothing else.
func (w *world) underLimits(t *Topic, p *Partition) {
	// A tenant may be ahead by a second's worth, and by the last step of each protocol.
	const publishRate, records, ahead = 5, 30, 20
	dispatchRate := int64(pick(w, 50, 200))
	w.note("limit the tenant to publishing %d and consuming %d messages a second", publishRate, dispatchRate)
	limit := func(publish, dispatch *int64) {
		changes := policy.LimitChanges{policy.PublishMessages: publish, policy.DispatchMessages: dispatch}
		w.must(w.broker.Catalog.Limits.Records.ChangeTenant(w.ctx(), namespace.Tenant, changes))
	}
	limit(new(int64(publishRate)), &dispatchRate)
	w.pause(time.Second)
	began, before := time.Now(), len(p.Records)
	w.limitedUntil = began.Add(Early / 2)
	for len(p.Records) < before+records {
		w.produce(p, nil)
	}
	if took := time.Since(began); took < (records-ahead)*time.Second/publishRate {
		w.t.Fatalf("%d records take %v at a limit of %d a second", records, took, publishRate)
	}
	w.read(t)
	limit(nil, nil)
	w.limitedUntil = time.Time{}
}

func (w *world) deleteSome(p *Partition) {
	if len(p.Records) == 0 {
		return
	}
	if r := pick(w, p.Records...); w.kafka != nil && r.Offset >= 0 && !p.Topic.Compacts {
		w.deleteRecords(p, r)
		p.Remove(r.Number, false)
		return
	}
	w.note("truncate %s", p.Name.Local)
	w.administer(w.broker.Services().Topics.Truncate(w.ctx(), p.Name))
	p.Remove(len(p.Records), true)
}
