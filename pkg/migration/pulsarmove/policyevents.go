package pulsarmove

import (
	"context"
	"math"
	"strings"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/client"
)

// Pulsar has no route for all policies of a topic, so reading them takes some sixty requests. Most topics have none. Pulsar
// stores topic policies in each namespace's topic __change_events, whose keys therefore say which topics are worth asking.

const (
	globalKeyPrefix = "__G__"
	// eventsTimeout bounds the time that is lost where the events cannot be read.
	eventsTimeout = 15 * time.Second
)

// policyHolders are the topics of a namespace that may have policies of their own.
type policyHolders struct {
	unknown bool // any topic may have some
	names   map[naming.TopicName]bool
}

func (h *policyHolders) include(name naming.TopicName) bool {
	return h.unknown || h.names[name.Partitioned()]
}

// add notes the topic of an event. After an event of a form that this version does not know, every topic is asked.
func (h *policyHolders) add(ns naming.NamespaceName, event *entryformat.Metadata) {
	key := strings.TrimPrefix(string(event.PartitionKey), globalKeyPrefix)
	name, err := naming.ParseTopicName(key)
	isFullName := err == nil && name.String() == key // any word would parse as a topic of public/default
	if !isFullName || name.NamespaceName() != ns || event.NumMessages != 1 {
		h.unknown = true
		return
	}
	if h.names == nil {
		h.names = map[naming.TopicName]bool{}
	}
	h.names[name.Partitioned()] = true
}

// policyEventReader finds the topics that may have policies of their own.
type policyEventReader struct {
	*env
	unreachable bool // the brokers did not answer, so later namespaces do not wait for them again
}

// findPolicyHolders never fails, because asking every topic gives the same answers.
func (er *policyEventReader) findPolicyHolders(ctx context.Context, ns naming.NamespaceName) *policyHolders {
	s := er.pulsar.settings
	if s.text("topicLevelPoliciesEnabled") == "false" {
		return &policyHolders{}
	}
	if !strings.HasSuffix(s.text("topicPoliciesServiceClassName"), ".SystemTopicBasedTopicPoliciesService") {
		return &policyHolders{unknown: true}
	}
	holders := &policyHolders{}
	if err := er.readPolicyEvents(ctx, ns, holders); err != nil {
		holders.unknown = true
	}
	return holders
}

func (er *policyEventReader) readPolicyEvents(ctx context.Context, ns naming.NamespaceName, holders *policyHolders) error {
	name, err := naming.ParseTopicName(ns.String() + "/" + naming.ChangeEventsTopic)
	if err != nil {
		return err
	}
	events, err := er.pulsar.Topic(ctx, name)
	if err != nil {
		return err
	}
	for _, part := range events.Parts() {
		if err := er.readEventsOf(ctx, part, holders); err != nil {
			return err
		}
	}
	return nil
}

// readEventsOf reads the compacted view and the log behind it, as Pulsar's brokers do.
func (er *policyEventReader) readEventsOf(ctx context.Context, part naming.TopicName, holders *policyHolders) error {
	stats, err := er.pulsar.InternalStats(ctx, part)
	if err != nil || stats.Entries <= 0 && stats.Compacted.Entries <= 0 {
		return err
	}
	if er.unreachable {
		return client.ErrUnreachable
	}
	arrived := false
	visit := func(e *client.Entry) (more bool, _ error) {
		arrived = true
		if !e.Metadata.IsMarker {
			holders.add(part.NamespaceName(), &e.Metadata)
		}
		return !holders.unknown, nil
	}
	ctx, cancel := context.WithTimeout(ctx, eventsTimeout)
	defer cancel()
	err = er.pulsar.read(ctx, reading{name: part, compacted: true, entries: math.MaxInt64, visit: visit})
	er.unreachable = err != nil && (isUnreachable(err) || ctx.Err() != nil)
	if !arrived { // the counters and the reader disagree
		holders.unknown = true
	}
	return err
}
