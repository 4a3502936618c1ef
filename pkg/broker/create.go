package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/managedledger"
	"geminga/pkg/metadata"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// A topic is created only under a name that consumers will find. A producer keeps the names that it learned when it
// started, so each creation is checked against the record of the partitioned topic, and committed on the condition that
// the record has not changed:
//
//	name            t is not there                t is plain   t has n partitions
//	t               created                       exists       refused
//	t-partition-i   only for who names it itself  refused      created if i < n, else refused
//
// A stored topic whose name the last column refuses is stranded: it takes no producers.

// topicRecords is what the metadata says about the name of a persistent topic.
type topicRecords struct {
	name   protocol.TopicName
	stored bool
	whole  partitioned // of the name without a partition's suffix
}

func (d Directory) topicRecords(ctx context.Context, name protocol.TopicName) (r topicRecords, err error) {
	r.name = name
	if r.stored, err = d.has(ctx, topic.Key(name)); err == nil {
		r.whole, err = d.partitioned(ctx, name.Partitioned())
	}
	return r, err
}

// lone reports the name of a partition of a topic that has none.
func (r *topicRecords) lone() bool { return r.name.Partition >= 0 && r.whole.version == 0 }

// stranded returns why the consumers of the partitioned topic do not read the topic.
func (r *topicRecords) stranded() error {
	switch {
	case r.whole.version == 0 || r.whole.has(r.name.Partition):
		return nil
	case r.name.Partition < 0:
		return fmt.Errorf("%s: %w: ask for its partitions again", r.name, ErrPartitioned)
	}
	return fmt.Errorf("%s: %w: there are %d partitions", r.name, errNoSuchTopic, r.whole.Partitions)
}

// isThere reports whether there is a topic: the metadata has it or, if it is not persistent, it is open here.
func (d Directory) isThere(ctx context.Context, name protocol.TopicName) (bool, error) {
	if !name.IsPersistent() {
		return d.server.topics.serving(name.String()) != nil, nil
	}
	return d.has(ctx, topic.Key(name))
}

// exists is isThere, or a partition that has not been used yet.
func (d Directory) exists(ctx context.Context, name protocol.TopicName) (bool, error) {
	if ok, err := d.isThere(ctx, name); ok || err != nil || name.Partition < 0 {
		return ok, err
	}
	p, err := d.partitioned(ctx, name.Partitioned())
	return p.has(name.Partition), err
}

// checkTopic is errNoSuchTopic unless the topic exists or has partitions.
func (d Directory) checkTopic(ctx context.Context, name protocol.TopicName) error {
	if ok, err := d.exists(ctx, name); ok || err != nil {
		return err
	}
	if n, err := d.Partitions(ctx, name); n > 0 || err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", name, errNoSuchTopic)
}

// opsAtOnce cursors with the largest properties fit into a transaction.
const opsAtOnce = 16

// create stores a topic that is not stored. named says that a user has asked for this very name.
func (d Directory) create(ctx context.Context, r topicRecords, named bool) error {
	key, whole := topic.Key(r.name), r.name.Partitioned()
	if err := d.mayCreate(ctx, r, named); err != nil {
		return err
	}
	cursors, err := d.inheritedCursors(ctx, r)
	if err != nil {
		return err
	}
	ops, err := managedledger.Creation(key, cursors)
	if err != nil {
		return err
	}
	if r.lone() { // makes a CreatePartitions that has not seen this topic look again
		ops = append(ops, metadata.Add(metadata.LonePartitionsKey, 1))
	}
	more := 1
	if r.whole.version != 0 {
		more = 0 // a partition counts from the creation of its topic
	}
	return d.withRoomFor(ctx, r.name, more, func() error {
		for some := range slices.Chunk(ops, opsAtOnce) {
			if _, err := d.commit(ctx, metadata.Txn{Ops: some}.If(key, 0).If(partitionedKey(whole), r.whole.version)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (d Directory) mayCreate(ctx context.Context, r topicRecords, named bool) error {
	whole := r.name.Partitioned()
	switch err := cmp.Or(r.stranded(), d.useNamespace(ctx, r.name.NamespaceName())); {
	case err != nil:
		return err
	case r.whole.deleting():
		return fmt.Errorf("%s: %w", r.name, errDeleting)
	case r.whole.DeletingUntil != 0: // run out. Should that deletion still go on, it fails at the changed record
		return cmp.Or(r.whole.unmarkDeleting(), d.putPartitioned(ctx, metadata.Txn{}, whole, &r.whole), errConflict)
	case r.lone():
		if plain, err := d.has(ctx, topic.Key(whole)); err != nil || plain || !named {
			return cmp.Or(err, fmt.Errorf("%s: %w: %s has no partitions", r.name, errNoSuchTopic, whole.Local))
		}
	}
	return nil
}

// prepare creates a topic that is about to be opened, unless it is stored.
func (d Directory) prepare(ctx context.Context, name protocol.TopicName) (stranded bool, err error) {
	if !name.IsPersistent() {
		return false, cmp.Or(d.useNamespace(ctx, name.NamespaceName()), d.mayOpenNonPersistent(ctx, name))
	}
	r, err := d.topicRecords(ctx, name)
	if err != nil || r.stored {
		return r.stranded() != nil, err
	}
	return false, d.create(ctx, r, false)
}

// CreateTopic makes a topic without partitions, on the broker that serves it.
func (d Directory) CreateTopic(ctx context.Context, name protocol.TopicName) error {
	if !name.IsPersistent() {
		return d.createNonPersistent(ctx, name)
	}
	err := errConflict
	for errors.Is(err, errConflict) {
		var r topicRecords
		if r, err = d.topicRecords(ctx, name); err != nil || r.stored || name.Partition < 0 && r.whole.version != 0 {
			return cmp.Or(err, ErrTopicExists)
		}
		err = d.create(ctx, r, true)
	}
	if err != nil {
		return err
	}
	return d.change(ctx, name, func(_ *hosted, done func(error)) { done(nil) })
}

// PartitionsForClient returns the number of partitions of a topic that a client wants to use. A topic that does not exist
// is made with partitions, if the rules say so; ErrNoSuchTopic, if the rules or the client do not allow to make it.
func (d Directory) PartitionsForClient(ctx context.Context, name protocol.TopicName, create bool) (int, error) {
	if err := d.checkNamespace(ctx, name.NamespaceName()); err != nil {
		return 0, err
	}
	if !name.IsPersistent() {
		return d.Partitions(ctx, name)
	}
	auto, err := d.server.autoCreation(ctx, name, create)
	if err != nil {
		return 0, err
	}
	for {
		n, err := d.partitionsOrCreate(ctx, name, auto)
		if !errors.Is(err, errConflict) && !errors.Is(err, ErrTopicExists) { // else another client was faster
			return n, err
		}
	}
}

func (d Directory) partitionsOrCreate(ctx context.Context, name protocol.TopicName, auto policy.AutoTopicCreation) (int, error) {
	// As in Pulsar, dead letter and retry letter topics get no partitions.
	partitions := auto.Type == policy.Partitioned && !strings.HasSuffix(name.Local, "-DLQ") && !strings.HasSuffix(name.Local, "-RETRY")
	if auto.Allow && !partitions && name.Partition < 0 {
		return d.Partitions(ctx, name)
	}
	r, err := d.topicRecords(ctx, name)
	switch {
	case err != nil:
		return 0, err
	case name.Partition < 0 && r.whole.version != 0:
		return int(r.whole.Partitions), nil
	case r.stored || r.whole.has(name.Partition):
		return 0, nil
	case !auto.Allow:
		return 0, fmt.Errorf("%s: %w", name, errNoSuchTopic)
	case name.Partition >= 0:
		return 0, d.create(ctx, r, true)
	}
	return int(*auto.Partitions), d.CreatePartitions(ctx, name, int(*auto.Partitions))
}
