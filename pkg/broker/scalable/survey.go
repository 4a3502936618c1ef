package scalable

import (
	"cmp"
	"context"
	"fmt"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/layout"
	"geminga/pkg/topics/topicstats"
)

// Survey is a topic with the figures of all its parts.
type Survey struct {
	Record     *layout.Record
	Controller string
	Segments   map[int64]*topicstats.Topic // without those that were pruned meanwhile
	Groups     []GroupInfo
}

// Record returns that of a scalable topic.
func (s *Service) Record(ctx context.Context, name naming.TopicName) (*layout.Record, error) {
	return s.records.Get(ctx, name)
}

// Survey asks the controller and all segments, which it opens.
func (s *Service) Survey(ctx context.Context, name naming.TopicName) (*Survey, error) {
	r, err := s.records.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	controller, silent := s.ask(ctx, name, call{Op: opGroups})
	answers, err := s.askEach(ctx, name, r, r.Segments, call{Op: opStats, Open: true})
	survey := &Survey{r, controller.Broker, map[int64]*topicstats.Topic{}, controller.Groups}
	for i, a := range answers {
		if a.Stats != nil {
			survey.Segments[r.Segments[i].ID] = a.Stats
		}
	}
	return survey, cmp.Or(silent, err)
}

// SegmentStats returns the figures of one segment.
func (s *Service) SegmentStats(ctx context.Context, name naming.TopicName, id int64) (_ *topicstats.Topic, sealed bool, _ error) {
	r, err := s.records.Get(ctx, name)
	if err != nil {
		return nil, false, err
	}
	segment := r.Segment(id)
	if segment == nil {
		return nil, false, fmt.Errorf("segment %d: %w", id, layout.ErrNoSegment)
	}
	a, err := s.ask(ctx, r.NameOf(name, *segment), call{Op: opStats, Open: true})
	return a.Stats, segment.Sealed(), err
}
