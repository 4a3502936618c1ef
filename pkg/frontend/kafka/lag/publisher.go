package lag

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"maps"
	"strconv"

	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/storage/metadata"
)

// Prefix begins all keys. The number of the groups' partition and the escaped name of the topic follow.
const Prefix = "/kafka/groupoffsets/"

// record is the value of a key.
type record struct {
	TopicID []byte                     `json:"topicId"`
	Groups  map[string]map[int32]int64 `json:"groups"`
	Members map[string]Members         `json:"members,omitempty"` // of the groups that have any
}

// Members are those of a group that subscribe to a topic.
type Members struct {
	Count int      `json:"count"`
	First []Member `json:"first,omitempty"` // at most maxListed
}

// Member is a client.
type Member struct {
	ClientID string `json:"clientId"`
	Host     string `json:"host"`
}

// So many members of a group are named, with so many characters of their ids.
const maxListed, maxClientID = 50, 200

func membersOf(clients []group.Client) Members {
	m := Members{Count: len(clients)}
	for _, c := range clients[:min(len(clients), maxListed)] {
		m.First = append(m.First, Member{fmt.Sprintf("%.*s", maxClientID, c.ID), c.Host})
	}
	return m
}

// encode leaves the names of the members out if they would cost the record its place.
func (r *record) encode() ([]byte, error) {
	value, err := json.Marshal(r)
	if len(value) <= maxRecordBytes {
		return value, err
	}
	for id, m := range r.Members {
		r.Members[id] = Members{Count: m.Count}
	}
	return json.Marshal(r)
}

// A record beyond maxRecordBytes, which takes tens of thousands of offsets in one topic, is left out. A transaction ends at
// txnBytes or txnKeys.
const (
	maxRecordBytes = 1 << 20
	txnBytes       = 1 << 20
	txnKeys        = 1000
)

// Store is blocking access to the metadata. Commit also returns the error of an outcome.
type Store interface {
	List(ctx context.Context, prefix string) ([]metadata.Item, error)
	Commit(ctx context.Context, txn metadata.Txn) error
}

// Publisher keeps the keys of one partition of the groups. It is for one goroutine.
type Publisher struct {
	store  Store
	prefix string
	owner  metadata.Condition
	seed   maphash.Seed
	stored map[string]uint64 // hashes of the values; nil: not known
}

// NewPublisher returns a publisher that writes only while the condition holds, so that it cannot undo its successor's work.
func NewPublisher(store Store, partition int, owner metadata.Condition) *Publisher {
	return &Publisher{store: store, prefix: Prefix + strconv.Itoa(partition) + "/", owner: owner, seed: maphash.MakeSeed()}
}

// Publish makes the keys show these offsets and no others. It writes only what has changed.
func (p *Publisher) Publish(ctx context.Context, positions []group.Position) error {
	if err := p.readStored(ctx); err != nil {
		return err
	}
	values, err := p.encode(positions)
	if err != nil {
		return err
	}
	var ops []metadata.Operation
	hashes := make(map[string]uint64, len(values))
	for key, value := range values {
		if hashes[key] = maphash.Bytes(p.seed, value); hashes[key] != p.stored[key] {
			ops = append(ops, metadata.Put(key, value))
		}
	}
	for key := range p.stored {
		if values[key] == nil {
			ops = append(ops, metadata.Delete(key))
		}
	}
	p.stored = nil
	if err := p.commit(ctx, ops); err != nil {
		return err
	}
	p.stored = hashes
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
	p.stored = map[string]uint64{}
	for _, item := range items {
		p.stored[item.Key] = maphash.Bytes(p.seed, item.Value)
	}
	return nil
}

// encode keeps, of the topics of one name, the one with the latest commit: the others have been deleted.
func (p *Publisher) encode(positions []group.Position) (map[string][]byte, error) {
	latest := map[string]group.Position{}
	for _, at := range positions {
		if at.Committed.After(latest[at.Topic.Name].Committed) {
			latest[at.Topic.Name] = at
		}
	}
	records := map[string]*record{}
	for _, at := range positions {
		if at.Topic != latest[at.Topic.Name].Topic {
			continue
		}
		if records[at.Topic.Name] == nil {
			records[at.Topic.Name] = &record{at.Topic.ID[:], map[string]map[int32]int64{}, map[string]Members{}}
		}
		records[at.Topic.Name].Groups[at.Group] = at.Offsets
		if len(at.Members) > 0 {
			records[at.Topic.Name].Members[at.Group] = membersOf(at.Members)
		}
	}
	values := make(map[string][]byte, len(records))
	for name, r := range records {
		value, err := r.encode()
		if err != nil {
			return nil, err
		}
		values[p.prefix+metadata.Escape(name)] = value
	}
	maps.DeleteFunc(values, func(key string, value []byte) bool {
		return len(value) > maxRecordBytes || len(key) > metadata.MaxKeySize
	})
	return values, nil
}

func (p *Publisher) commit(ctx context.Context, ops []metadata.Operation) error {
	for len(ops) > 0 {
		n := 0
		for size := 0; n < min(len(ops), txnKeys) && size < txnBytes; n++ {
			size += len(ops[n].Key) + len(ops[n].Value)
		}
		if err := p.store.Commit(ctx, metadata.Txn{Conditions: []metadata.Condition{p.owner}, Ops: ops[:n]}); err != nil {
			return err
		}
		ops = ops[n:]
	}
	return nil
}
