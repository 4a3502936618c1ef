package brokertest

import (
	"context"
	"errors"
	"fmt"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/topicstats"
)

// ErrTopicNotHere says that a topic is not open on this broker.
var ErrTopicNotHere = errors.New("topic is not open on this broker")

// serving finds a topic that is open here; ErrTopicNotHere otherwise.
func (s *Broker) serving(name string) (*serving.Loaded, error) {
	n, err := naming.ParseTopicName(name)
	if err != nil {
		return nil, err
	}
	lt := s.Topics.Serving(n.String())
	if lt == nil {
		return nil, fmt.Errorf("%s: %w", n, ErrTopicNotHere)
	}
	return lt, nil
}

// TopicStats returns figures of a topic in the shape that Pulsar's administrators know. ErrTopicNotHere says that it is
// not open on this broker.
func (s *Broker) TopicStats(ctx context.Context, name string) (topicstats.Topic, error) {
	lt, err := s.serving(name)
	if err != nil {
		return topicstats.Topic{}, err
	}
	return jobs.Await(ctx, "stats of "+lt.FullName, func(done func(topicstats.Topic, error)) {
		lt.Exec.PostFunc(func() { lt.Stats(topicstats.Options{}, func(st *topicstats.Topic) { done(*st, nil) }) })
	})
}

// Unload closes a topic: its clients look it up again, and the next one opens it anew.
func (s *Broker) Unload(ctx context.Context, name string) error {
	lt, err := s.serving(name)
	if err != nil {
		return err
	}
	return s.Topics.Admin.Unload(ctx, lt.Name)
}
