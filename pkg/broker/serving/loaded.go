package serving

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/sys/executor"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
)

type topicState uint8

const (
	topicOpening topicState = iota
	topicServing
	topicClosing
)

// Loaded is a topic.Topic with what the broker keeps for it: its bundle, executor, policies, limits and clients.
type Loaded struct {
	topics      *Registry
	Name        naming.TopicName
	FullName    string
	Bundle      *ownership.Bundle
	In, Out     Traffic
	policyKeys  [2]string
	Exec        *executor.Executor
	Topic       *topic.Topic // set before topicServing
	batches     []*batch     // by loop; each owned by its loop
	RateLimited atomic.Int64
	clients     topicClients
	openJob     jobs.Job
	Limit       PublishLimit
	policies    atomic.Pointer[policy.Policies] // in force; set before topicServing

	orphaned        bool                // as of its opening; see create.go
	acceptedSchemas map[schemaUse]int64 // with their versions; on exec
	deduplicates    bool
	replicators     Replicators    // on exec; nil: it has had none
	subscribes      subscribeLimit // on exec
	published       publishMeter   // on exec

	// See idle.go.
	asked, retiring atomic.Bool
	idle            time.Time // on exec
	uses            uint64    // on exec; as of idle

	// Guarded by Registry.mu.
	state       topicState
	waiting     []func(*Loaded, error)
	onClosed    []func(error)
	onlyVisited bool // by the sweeper; nobody else has asked for it
	mustClose   bool // close it as soon as it is open
}

// runBlocking runs work that waits for the metadata on a goroutine of its own, and retries it after retryable errors.
// Then it calls failed or next on the topic's executor.
func (lt *Loaded) runBlocking(work func(context.Context) error, failed func(error), next func()) {
	go func() {
		if err := lt.topics.meta.Retry(lt.topics.life.Context, work); err != nil {
			next = func() { failed(err) }
		}
		lt.Exec.PostFunc(next)
	}()
}

// Traffic counts messages and bytes.
type Traffic struct{ Messages, Bytes atomic.Int64 }

// Add counts more.
func (t *Traffic) Add(messages, bytes int64) {
	t.Messages.Add(messages)
	t.Bytes.Add(bytes)
}

// Stats adds what the broker knows of the topic. On its executor.
func (lt *Loaded) Stats(o topicstats.Options, done func(*topicstats.Topic)) {
	lt.Topic.Stats().Collect(o, func(st *topicstats.Topic) {
		_, st.OwnerBroker, _ = strings.Cut(lt.topics.owners.Self().Web().Any(), "://")
		st.PublishRateLimitedTimes = lt.RateLimited.Load()
		done(st)
	})
}
