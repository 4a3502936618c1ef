package scalable

import (
	"context"
	"slices"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/layout"
)

// groupReader finds out which segments a group may read. It follows the record, and waits for sealed segments to drain.
type groupReader struct {
	service *Service
	group   *group

	record  *layout.Record
	drained map[int64]bool
	// awaited are the segments for which a goroutine waits. Each sends its id to reports; stopAwaiting ends them all.
	awaited      map[int64]bool
	reports      chan int64
	awaiting     context.Context
	stopAwaiting context.CancelFunc
}

func (r *groupReader) run(ctx context.Context, moved bool) {
	s, g := r.service, r.group
	changes, gathered := s.records.ChangesOfTopic(ctx, g.topic), time.After(gatherFor)
	err := s.retry(ctx, r.read)
	if err != nil {
		s.mu.Lock()
		s.endLocked(g, err)
		s.mu.Unlock()
		return
	}
	r.askAll(ctx)
	if moved {
		jobs.Receive(ctx, gathered)
	}
	for ctx.Err() == nil {
		r.publish()
		var again <-chan time.Time
		if metastore.Retryable(err) {
			again = time.After(retryPause)
		}
		select {
		case <-ctx.Done():
		case id := <-r.reports:
			r.drained[id] = true
		case <-g.recheck:
			r.askAll(ctx)
		case <-again:
			err = r.reread(ctx)
		case <-changes:
			err = r.reread(ctx)
		}
	}
}

// read keeps the last record of a topic that has been deleted. A made-up one would have its consumers create a persistent topic.
func (r *groupReader) read(ctx context.Context) error {
	record, err := r.service.resolve(ctx, r.group.topic)
	if err == nil && (r.record == nil || record.CreatedAt != 0 || r.record.CreatedAt == 0) {
		r.record = record
	}
	return err
}

func (r *groupReader) reread(ctx context.Context) error {
	before, subscription := r.record, r.group.subscription
	err := r.read(ctx)
	if before.CreatedAt != r.record.CreatedAt ||
		before.Subscriptions[subscription].Generation != r.record.Subscriptions[subscription].Generation {
		r.askAll(ctx)
	}
	return err
}

// askAll forgets what is drained, and asks all sealed segments at once. One that does not answer counts as not drained.
func (r *groupReader) askAll(ctx context.Context) {
	if r.stopAwaiting != nil {
		r.stopAwaiting()
	}
	r.awaiting, r.stopAwaiting = context.WithCancel(ctx)
	r.drained, r.awaited, r.reports = map[int64]bool{}, map[int64]bool{}, make(chan int64)
	if r.group.checkpoint {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, longestWait)
	defer cancel()
	sealed := slices.DeleteFunc(slices.Clone(r.record.Segments), func(s layout.Segment) bool { return !s.Sealed() })
	answers, _ := r.service.askEach(ctx, r.group.topic, r.record, sealed, call{Op: opDrained, Subscription: r.group.subscription})
	for i, a := range answers {
		r.drained[sealed[i].ID] = a.Drained
	}
}

func (r *groupReader) publish() {
	s, g, readable := r.service, r.group, r.record.Segments
	if !g.checkpoint {
		readable = r.record.Readable(r.drained)
		for _, segment := range readable {
			if segment.Sealed() && !r.awaited[segment.ID] {
				r.awaited[segment.ID] = true
				go r.await(r.awaiting, r.record.NameOf(g.topic, segment), segment.ID, r.reports)
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	g.record, g.readable = r.record, readable
	g.deal()
}

// await ends without a report if the segment is gone, since it then leaves the graph.
func (r *groupReader) await(ctx context.Context, segment naming.TopicName, id int64, reports chan<- int64) {
	for {
		a, err := r.service.ask(ctx, segment, call{Op: opDrained, Subscription: r.group.subscription, Wait: true})
		if err != nil {
			return
		}
		if a.Drained {
			select {
			case reports <- id:
			case <-ctx.Done():
			}
			return
		}
	}
}
