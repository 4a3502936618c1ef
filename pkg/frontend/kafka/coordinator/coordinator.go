package coordinator

import (
	"cmp"
	"context"
	"crypto/rand"
	"hash/crc32"
	"sync"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/storage/metadata"
)

func layout() statelog.Layout {
	return statelog.Layout{
		Name: "groups", Topic: "persistent://pulsar/system/__kafka_groups", Prefix: metadata.GroupLogsPrefix, Partitions: partitions,
	}
}

// partitions can never change: it decides in which log a group is stored.
const partitions = 16

// Env is what a coordinator needs from its broker.
type Env struct {
	statelog.Env
	// TopicID returns the id that a topic has now, or false if there is no such topic. Offsets are deleted on its word, so it
	// must not answer from a cache.
	TopicID func(ctx context.Context, topic string) (group.TopicID, bool, error)
	// Topics returns what each of the names that clients have used stands for.
	Topics func(ctx context.Context, names []string) (group.Topics, error)
	// Abandoned reports that a transaction's coordinator will never tell a group of its end. It is nil without transactions.
	Abandoned func(ctx context.Context, groupID string, t group.Transaction) bool
}

// Coordinator serves the groups of the partitions that this broker owns. Its methods block, and may be called from any goroutine.
type Coordinator struct {
	env  Env
	logs *statelog.Set[machine]

	offsetsRetention time.Duration
}

// machine is the groups of one log.
type machine struct {
	*group.Groups
	*publication
}

type partition = statelog.Partition[machine]

// New returns a coordinator that has loaded nothing. Close it.
func New(env Env, opts group.Options) *Coordinator {
	opts.EnsureDefaults()
	c := &Coordinator{env: env, offsetsRetention: opts.OffsetsRetention}
	c.logs = statelog.NewSet(env.Env, layout(), statelog.Hooks[machine]{
		New: func(int) machine { return machine{group.New(opts, rand.Text), newPublication()} },
		Stepped: func(p *partition, changed bool) {
			if changed {
				signal(p.Machine.changed)
			}
		},
		ResumeRestored: machine.ResumeRestored,
		Chores:         c.doChores,
	})
	return c
}

// Close answers the waiting requests with statelog.ErrNotCoordinator, and closes the logs.
func (c *Coordinator) Close() { c.logs.Close() }

// TopicOf returns the name whose owner coordinates a group.
func TopicOf(groupID string) string { return layout().TopicOf(partitionOf(groupID)) }

func partitionOf(groupID string) int { return int(crc32.ChecksumIEEE([]byte(groupID)) % partitions) }

// doChores runs what waits for the metadata or for other brokers, until the partition ends.
func (c *Coordinator) doChores(p *partition) {
	var publishing sync.WaitGroup
	defer publishing.Wait()
	publishing.Go(func() { c.keepPublishing(p) })
	sweep := time.NewTicker(sweepInterval)
	defer sweep.Stop()
	for {
		select {
		case <-sweep.C:
			c.sweepDeletedTopics(p)
			c.sweepTransactions(p)
		case <-p.Context().Done():
			return
		}
	}
}

// LoadStored loads the logs for which isMine is true, although no client has asked for them. Members and offsets expire only in a
// log that is loaded, and topics keep messages for them until then.
func (c *Coordinator) LoadStored(ctx context.Context, isMine func(ctx context.Context, topic string) bool) error {
	stored, err := c.logs.Stored(ctx)
	for _, index := range stored {
		if c.logs.Serving(index) == nil && isMine(ctx, layout().TopicOf(index)) {
			_, failed := c.logs.Partition(ctx, index)
			err = cmp.Or(err, failed)
		}
	}
	return err
}
