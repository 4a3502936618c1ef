package groupoffsets

import (
	"context"
	"hash/maphash"
	"strconv"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/storage/metadata"
)

// A transaction ends when it has so many bytes or keys.
const (
	txnBytes = 1 << 20
	txnKeys  = 1000
)

// Position is a group's part in one topic. It may have neither offsets nor members, if members have subscribed to the topic.
type Position struct {
	Group, Topic string
	TopicID      [16]byte        // of the offsets
	Offsets      map[int32]int64 // by partition
	Committed    time.Time       // of the latest offset
	Members      []kafkareaders.Member
	IsShare      bool // then it has only Owners and Awaited
	Awaited      bool // see Share
	Owners       []string
}

// Store is blocking access to the metadata. Commit also returns the error of an outcome.
type Store interface {
	List(ctx context.Context, prefix string) ([]metadata.Item, error)
	Commit(ctx context.Context, txn metadata.Txn) (metadata.Outcome, error)
}

// Publisher keeps the keys of one partition of the groups. It is for one goroutine.
type Publisher struct {
	store     Store
	prefix    string
	owner     metadata.Condition
	retention time.Duration
	seed      maphash.Seed
	stored    map[string]storedKey // nil: not known
	inDoubt   map[string]bool      // the keys of a transaction that has failed, and may yet be applied
}

type storedKey struct {
	version int64
	hash    uint64 // of the value
}

// NewPublisher returns a publisher that writes only while the condition holds, so that it cannot undo its successor's work.
// retention is how long the coordinator keeps offsets.
func NewPublisher(store Store, partition int, owner metadata.Condition, retention time.Duration) *Publisher {
	prefix := Prefix + strconv.Itoa(partition) + "/"
	return &Publisher{
		store: store, prefix: prefix, owner: owner, retention: retention, seed: maphash.MakeSeed(), inDoubt: map[string]bool{},
	}
}

// Publish makes the keys show these positions and no others. It writes only what has changed.
func (p *Publisher) Publish(ctx context.Context, positions []Position) error {
	if err := p.readStored(ctx); err != nil {
		return err
	}
	values, err := p.encode(positions)
	if err != nil {
		return err
	}
	var ops []metadata.Operation
	for key, value := range values {
		if old := p.stored[key]; old.hash != maphash.Bytes(p.seed, value) || p.inDoubt[key] {
			ops = append(ops, metadata.Put(key, value))
		}
	}
	for key := range p.stored {
		if values[key] == nil {
			ops = append(ops, metadata.Delete(key))
		}
	}
	if err := p.commit(ctx, ops); err != nil {
		p.stored = nil
		return err
	}
	clear(p.inDoubt)
	return nil
}

func (p *Publisher) readStored(ctx context.Context) error {
	if p.stored != nil {
		return nil
	}
	items, err := p.store.List(ctx, p.prefix)
	if err != nil {
		return err
	}
	p.stored = map[string]storedKey{}
	for _, item := range items {
		p.stored[item.Key] = storedKey{item.Version, maphash.Bytes(p.seed, item.Value)}
	}
	return nil
}

func (p *Publisher) encode(positions []Position) (map[string][]byte, error) {
	byTopic := map[string][]Position{}
	for _, at := range positions {
		byTopic[at.Topic] = append(byTopic[at.Topic], at)
	}
	values := make(map[string][]byte, len(byTopic))
	for name, inTopic := range byTopic {
		value, err := newRecord(inTopic, p.retention).encode()
		if err != nil {
			return nil, err
		}
		values[p.prefix+metadata.Escape(name)] = value
	}
	return values, nil
}

func (p *Publisher) commit(ctx context.Context, ops []metadata.Operation) error {
	for len(ops) > 0 {
		n := 0
		for size := 0; n < min(len(ops), txnKeys) && size < txnBytes; n++ {
			size += len(ops[n].Key) + len(ops[n].Value)
		}
		if err := p.commitOnce(ctx, ops[:n:n]); err != nil {
			return err
		}
		ops = ops[n:]
	}
	return nil
}

// commitOnce names the version of each key. A transaction that has timed out thus cannot be applied after a later one, and put
// other offsets back.
func (p *Publisher) commitOnce(ctx context.Context, ops []metadata.Operation) error {
	txn := metadata.Txn{Conditions: []metadata.Condition{p.owner}, Ops: ops}
	for _, op := range ops {
		txn = txn.If(op.Key, p.stored[op.Key].version)
		p.inDoubt[op.Key] = true
	}
	out, err := p.store.Commit(ctx, txn.Then(metadata.Put(revisionKey, nil)))
	if err != nil {
		return err
	}
	for i, op := range ops {
		if op.Kind == metadata.OpDelete {
			delete(p.stored, op.Key)
		} else {
			p.stored[op.Key] = storedKey{out.Versions[i], maphash.Bytes(p.seed, op.Value)}
		}
	}
	return nil
}
