package coordinator

import (
	"context"
	"sync"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/kafkalog/groupoffsets"
	"geminga/pkg/kafkalog/kafkareaders"
)

const (
	// publishInterval bounds what the groups cost the metadata, however often they commit.
	publishInterval = 3 * time.Second
	// publishRetry is the pause after a failure.
	publishRetry = 200 * time.Millisecond
	// publishPatience is how long a request waits until its group is published. Its client then asks again.
	publishPatience = 5 * time.Second
)

// publication tracks how far the topics' owners have been told of the groups in one log. Any goroutine.
type publication struct {
	changed chan struct{} // holds a token while there are changes that have not been published
	awaited chan struct{} // holds a token while a request waits for them
	mu      struct {
		sync.Mutex
		revision uint64        // see group.Groups.Revision
		advanced chan struct{} // is closed when that rises
	}
}

func newPublication() *publication {
	p := &publication{changed: make(chan struct{}, 1), awaited: make(chan struct{}, 1)}
	p.mu.advanced = make(chan struct{})
	return p
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (p *publication) current() (revision uint64, advanced <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.revision, p.mu.advanced
}

func (p *publication) advance(revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.mu.advanced)
	p.mu.revision, p.mu.advanced = revision, make(chan struct{})
}

// awaitPublished returns nil when the topics' owners can see a revision of the partition's groups.
func awaitPublished(ctx context.Context, p *partition, revision uint64) error {
	var timeout <-chan time.Time
	for {
		published, advanced := p.Machine.current()
		if published >= revision {
			return nil
		}
		if timeout == nil {
			timeout = time.After(publishPatience)
		}
		signal(p.Machine.awaited)
		select {
		case <-advanced:
		case <-timeout:
			return statelog.ErrLoading
		case <-p.Context().Done():
			return context.Cause(p.Context())
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// keepPublishing copies the stored positions to where the topics' owners see them, until the partition ends.
func (c *Coordinator) keepPublishing(p *partition) {
	publisher := groupoffsets.NewPublisher(blockingStore{c.env.Store}, p.Index, p.Lease.Owner, c.offsetsRetention)
	var changed, awaited <-chan struct{}
	pause := time.After(0) // the last owner may not have published its last commits
	for {
		select {
		case <-changed:
		case <-awaited:
		case <-pause:
			if changed == nil && awaited != nil { // the pause after a success is over
				changed = p.Machine.changed
				continue
			}
		case <-p.Context().Done():
			return
		}
		if err := publish(p, publisher); err != nil {
			p.Logger.Debug("topics do not have the newest offsets of groups", "error", err)
			changed, awaited, pause = nil, nil, time.After(publishRetry)
		} else {
			changed, awaited, pause = nil, p.Machine.awaited, time.After(publishInterval)
		}
	}
}

func publish(p *partition, to *groupoffsets.Publisher) error {
	ctx, cancel := context.WithTimeout(p.Context(), 30*time.Second)
	defer cancel()
	var revision uint64
	positions, err := statelog.Ask(ctx, p, func(_ time.Time, answer func([]group.Position)) {
		var all []group.Position
		all, revision = p.Machine.Positions()
		answer(all)
	})
	if err != nil {
		return err
	}
	if err := to.Publish(ctx, asPublished(positions)); err != nil {
		return err
	}
	p.Machine.advance(revision)
	return nil
}

func asPublished(positions []group.Position) []groupoffsets.Position {
	all := make([]groupoffsets.Position, len(positions))
	for i, at := range positions {
		all[i] = groupoffsets.Position{
			Group: at.Group, Topic: at.Topic.Name, TopicID: at.Topic.ID, Offsets: at.Offsets, Committed: at.Committed,
			IsShare: at.IsShare, Awaited: at.Awaited, Owners: at.Owners,
		}
		for _, client := range at.Members {
			all[i].Members = append(all[i].Members, kafkareaders.Member{ClientID: client.ID, Host: client.Host})
		}
	}
	return all
}
