package topic

import (
	"fmt"
	"log/slog"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/topicstats"
)

type phase uint8

const (
	opening phase = iota
	running
	draining // no new sends; those in flight are being answered
	ending   // subscriptions and log are being closed
	ended
)

// core is all that a part knows of its topic: the name, the log, the options, and whether it is still running. A part gets the
// other parts that it uses as fields of its own (see Topic.assemble), and cannot reach the Topic.
type core struct {
	name     naming.TopicName
	fullName string
	exec     *executor.Executor
	logger   *slog.Logger
	metrics  *topicstats.Metrics
	log      messageLog
	managed  *managedledger.ManagedLedger // the same as log; nil: not persistent

	// Only Topic changes these two.
	opts  *Options // never changed, only replaced; see Topic.Configure
	phase phase

	// uses counts the requests for a producer, consumer or subscription, and those of Kafka's clients. See Usage.
	uses uint64

	// The log does not call back once it is closed or lost. These are the callers that must get an answer all the same.
	requests     map[*func(error)]bool // see untilClosed
	whileOpening func(error)           // a step of the recovery that waits for the metadata store
}

func (c *core) isRunning() bool { return c.phase == running }

// ready returns an error unless the topic accepts requests.
func (c *core) ready() error {
	c.exec.AssertCurrent()
	if c.phase != running {
		return fmt.Errorf("%s: %w", c.fullName, refusal.ErrNotReady)
	}
	return nil
}

// managedLedger returns the managed ledger, with an error unless the topic is persistent and running.
func (c *core) managedLedger() (*managedledger.ManagedLedger, error) {
	if c.managed == nil {
		return nil, fmt.Errorf("%s: %w", c.fullName, refusal.ErrNonPersistent)
	}
	return c.managed, c.ready()
}

// untilClosed wraps done so that it is called once at most, with ErrNotReady if the topic closes first.
func (c *core) untilClosed(done func(error)) (once func(error)) {
	once = func(err error) {
		if c.requests[&once] {
			delete(c.requests, &once)
			done(err)
		}
	}
	if c.requests == nil {
		c.requests = map[*func(error)]bool{}
	}
	c.requests[&once] = true
	return once
}

func (c *core) hasOffsets() bool { return c.managed != nil && c.managed.Offsets().FirstLedger != 0 }

func (c *core) gaps() kafkaoffset.Gaps {
	if c.managed == nil {
		return nil
	}
	return c.managed.Gaps()
}

// failRequests answers everybody who waits in untilClosed.
func (c *core) failRequests() {
	for done := range c.requests {
		(*done)(refusal.ErrNotReady)
	}
}

// bytesBeyondRetention returns the part of a backlog that retention would delete.
func (c *core) bytesBeyondRetention(backlogBytes int64) int64 {
	last, found := c.managed.BeyondRetention()
	if !found {
		return 0
	}
	return max(0, backlogBytes-c.managed.BytesAfter(last))
}
