package coordinator

import (
	"context"
	"crypto/rand"
	"hash/crc32"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/frontend/kafka/lag"
)

func layout() statelog.Layout {
	return statelog.Layout{Name: "groups", Topic: "persistent://pulsar/system/__kafka_groups", Prefix: "/kafka/grouplogs/", Partitions: partitions}
}

// partitions can never change: it decides in which log a group is stored.
const partitions = 16

// Env is what a coordinator needs from its broker.
type Env struct {
	statelog.Env
	// TopicID returns the id that a topic has now, or false if there is no such topic. Offsets are deleted on its word, so it
	// must not answer from a cache.
	TopicID func(ctx context.Context, topic string) (group.TopicID, bool, error)
	// Abandoned reports that a transaction's coordinator will never tell a group of its end. It is nil without transactions.
	Abandoned func(ctx context.Context, groupID string, t group.Transaction) bool
}

// Coordinator serves the groups of the partitions that this broker owns. Its methods block, and may be called from any goroutine.
type Coordinator struct {
	env  Env
	logs *statelog.Set[machine]
}

// machine is the groups of one log.
type machine struct {
	*group.Groups
	changed chan struct{} // holds a token while there are changes that have not been published
}

type partition = statelog.Partition[machine]

// New returns a coordinator that has loaded nothing. Close it.
func New(env Env, opts group.Options) *Coordinator {
	c := &Coordinator{env: env}
	c.logs = statelog.NewSet(env.Env, layout(), statelog.Hooks[machine]{
		New: func(int) machine { return machine{group.New(opts, rand.Text), make(chan struct{}, 1)} },
		Stepped: func(p *partition, changed bool) {
			if changed {
				p.Machine.noteChange()
			}
		},
		Chores: c.doChores,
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
	sweep := time.NewTicker(sweepInterval)
	defer sweep.Stop()
	publisher := lag.NewPublisher(blockingStore{c.env.Store}, p.Index, p.Lease.Owner)
	var pause <-chan time.Time
	changed := p.Machine.changed
	p.Machine.noteChange() // the last owner may not have published its last commits
	for {
		select {
		case <-changed:
			publish(p, publisher)
			changed, pause = nil, time.After(publishInterval)
		case <-pause:
			changed = p.Machine.changed
		case <-sweep.C:
			c.sweepDeletedTopics(p)
			c.sweepTransactions(p)
		case <-p.Context().Done():
			return
		}
	}
}
