package scalable

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/layout"
	"geminga/pkg/topics/topicstats"
)

const (
	// finishAfter leaves the broker that has begun something the time to end it.
	finishAfter     = 500 * time.Millisecond
	maintainTimeout = 30 * time.Second
	roundAtOnce     = 8
	// pruneAfter lets clients that are slow to learn of a change still find the sealed segment.
	pruneAfter = 30 * time.Second
)

// Run maintains the topics that this broker controls, or that nobody does, until the broker closes.
func (s *Service) Run() {
	ctx := s.life
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		for jobs.Receive(ctx, time.After(s.opts.Interval)) {
			s.round(ctx)
		}
	})
	changes := s.records.ChangesOfAll(ctx)
	for look := time.After(finishAfter); ; {
		select {
		case <-ctx.Done():
			return
		case name := <-s.joined:
			running.Go(func() { s.maintain(ctx, name, s.scale) })
		case <-changes:
			if look == nil {
				look = time.After(finishAfter)
			}
		case <-look:
			look = nil
			for name, state := range s.records.All() {
				if state.Unfinished {
					look = time.After(finishAfter)
					running.Go(func() { s.maintain(ctx, name, s.finish) })
				}
			}
		}
	}
}

func (s *Service) round(ctx context.Context) {
	all := s.records.All()
	names := slices.Collect(maps.Keys(all))
	jobs.Some(len(names), roundAtOnce, func(i int) {
		s.maintain(ctx, names[i], func(ctx context.Context, name naming.TopicName) error {
			return errors.Join(s.scale(ctx, name), s.prune(ctx, name))
		})
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.cold, func(name naming.TopicName, _ map[int64]int64) bool {
		_, exists := all[name]
		return !exists
	})
}

// maintain does some work on a topic if this broker is its controller, and does none on it yet. The lookup gives a topic whose
// controller has died a new one.
func (s *Service) maintain(ctx context.Context, name naming.TopicName, work func(context.Context, naming.TopicName) error) {
	s.mu.Lock()
	busy := s.mu.busy[name]
	s.mu.busy[name] = true
	s.mu.Unlock()
	if busy {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maintainTimeout)
	defer cancel()
	at, err := s.env.Owners.Lookups.Locate(ctx, name, false)
	if err == nil && at.Here && !s.env.Metadata.Life.Leaving.Load() {
		if err := work(ctx, name); err != nil && !errors.Is(err, catalog.ErrNoSuchTopic) && s.life.Err() == nil {
			s.env.Logger.Warn("scalable topic is not maintained, and will be tried again", "topic", name.AsScalable(), "reason", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.busy, name)
	if !at.Here {
		delete(s.mu.cold, name)
	}
}

func (s *Service) scale(ctx context.Context, name naming.TopicName) error {
	rules, err := s.Rules(ctx, name)
	if err != nil || !rules.Enabled || s.opts.Disabled || !s.env.Topics.MayDelete() { // which says that all policies are known
		return err
	}
	seen, err := s.records.Get(ctx, name)
	if err != nil || seen.Unfinished() {
		return err
	}
	o, err := s.observe(ctx, name, seen, rules)
	if err != nil || layout.Decide(seen, rules, o) == nil {
		return err
	}
	return s.Change(ctx, name, func(r *layout.Record) (*layout.Change, error) {
		if r.NextID != seen.NextID {
			return nil, catalog.ErrUnchanged
		}
		return layout.Decide(r, rules, o), nil
	})
}

// observe opens no segment: a closed one has no load.
func (s *Service) observe(
	ctx context.Context, name naming.TopicName, r *layout.Record, rules layout.Rules,
) (layout.Observation, error) {
	o, active := layout.Observation{Now: now(), Loads: map[int64]layout.Load{}, ColdSince: map[int64]int64{}}, r.Active()
	answers, err := s.askEach(ctx, name, r, active, call{Op: opStats})
	if err != nil {
		return o, err
	}
	for _, g := range s.groupsOf(name) {
		if !g.Checkpoint {
			o.Consumers = max(o.Consumers, len(g.Members))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, segment := range active {
		o.Loads[segment.ID] = loadOf(answers[i].Stats)
		if rules.IsCold(o.Loads[segment.ID]) {
			o.ColdSince[segment.ID] = max(cmp.Or(s.mu.cold[name][segment.ID], o.Now), segment.CreatedAt)
		}
	}
	s.mu.cold[name] = o.ColdSince
	return o, nil
}

func loadOf(st *topicstats.Topic) layout.Load {
	if st == nil {
		return layout.Load{}
	}
	return layout.Load{
		MessagesIn: st.MsgRateIn, BytesIn: st.MsgThroughputIn, MessagesOut: st.MsgRateOut, BytesOut: st.MsgThroughputOut,
	}
}

// prune deletes the sealed segments that nothing needs, the oldest first. It asks them inside the edit, so its answer counts only
// if no subscription has been created or moved back meanwhile.
func (s *Service) prune(ctx context.Context, name naming.TopicName) error {
	for {
		r, err := s.records.Edit(ctx, name, func(r *layout.Record) error {
			if r.Unfinished() {
				return catalog.ErrUnchanged
			}
			for _, segment := range r.Prunable() {
				unneeded, err := s.isUnneeded(ctx, name, r, segment)
				if err != nil {
					return err
				}
				if unneeded {
					r.Graph, r.Pruned = r.Without(segment.ID), append(r.Pruned, segment)
				}
			}
			if len(r.Pruned) == 0 {
				return catalog.ErrUnchanged
			}
			return nil
		})
		if err != nil || len(r.Pruned) == 0 {
			return err
		}
		if err := s.finishPruning(ctx, name, r); err != nil {
			return err
		}
	}
}

func (s *Service) isUnneeded(ctx context.Context, name naming.TopicName, r *layout.Record, segment layout.Segment) (bool, error) {
	if time.Since(time.UnixMilli(segment.SealedAt)) < pruneAfter {
		return false, nil
	}
	a, err := s.ask(ctx, r.NameOf(name, segment), call{Op: opNeeded, Millis: segment.SealedAt})
	for _, subscription := range a.Need.Backlogs {
		s.noteBacklog(groupKey{topic: name, subscription: subscription}, segment.ID)
	}
	return err == nil && !a.Need.Kept && len(a.Need.Backlogs) == 0, err
}

// noteBacklog is for a group that takes a segment for drained although somebody has moved its cursor there back.
func (s *Service) noteBacklog(key groupKey, id int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.mu.groups[key]
	if g != nil && !slices.ContainsFunc(g.readable, func(segment layout.Segment) bool { return segment.ID == id }) {
		select {
		case g.recheck <- struct{}{}:
		default:
		}
	}
}

func (s *Service) finishPruning(ctx context.Context, name naming.TopicName, r *layout.Record) error {
	if _, err := s.askEach(ctx, name, r, r.Pruned, call{Op: opDelete}); err != nil {
		return err
	}
	var gone int
	_, err := s.records.Edit(ctx, name, func(latest *layout.Record) error {
		before := len(latest.Pruned)
		latest.Pruned = slices.DeleteFunc(latest.Pruned, func(segment layout.Segment) bool {
			return latest.CreatedAt == r.CreatedAt &&
				slices.ContainsFunc(r.Pruned, func(p layout.Segment) bool { return p.ID == segment.ID })
		})
		gone = before - len(latest.Pruned)
		if gone == 0 {
			return catalog.ErrUnchanged
		}
		return nil
	})
	if err == nil {
		s.meters.pruned.Add(int64(gone))
	}
	return err
}
