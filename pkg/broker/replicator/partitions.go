package replicator

import (
	"context"
	"fmt"
	"net/http"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// remoteTopic is what another cluster says of a topic.
type remoteTopic struct {
	partitions int
	missing    bool
	unsure     bool // it answers 0 for a missing topic too
}

// prepareTopic makes sure that a topic is of the same kind in another cluster, and has at least as many partitions. A producer
// must not come first: it could make that cluster create the topic in its own way.
func (m *Manager) prepareTopic(ctx context.Context, to *remote, name naming.TopicName, create bool) error {
	source, err := m.catalog.Partitions(ctx, name.Partitioned())
	if err != nil {
		return err
	}
	if source > 0 {
		name = name.Partitioned()
	}
	wanted := adminclient.Topic{Name: name, Partitions: source}
	for tried := false; ; tried = true {
		target, err := to.describe(ctx, name)
		if err != nil {
			return err
		}
		// An answer of 0 is the truth if it stays after the topic should have been created.
		target.missing = target.missing || target.unsure && !tried && (source > 0 || create)
		if done, err := m.judge(to, wanted, target, create); done || err != nil {
			return err
		}
		if m.opts.NoTopicCreation || tried {
			return fmt.Errorf("%w: %s has %d partitions here, and there it is missing or has fewer", errRefused, name, source)
		}
		if err := to.createOrGrow(ctx, wanted, target.missing); err != nil {
			return err
		}
	}
}

// judge reports whether the replicator can go on without creating or growing the topic there.
func (m *Manager) judge(to *remote, source adminclient.Topic, target remoteTopic, create bool) (done bool, _ error) {
	switch {
	case !target.missing && (source.Partitions == 0) != (target.partitions == 0):
		const format = "%w: %s has %d partitions here and %d there, where 0 is a topic without any"
		return false, fmt.Errorf(format, errRefused, source.Name, source.Partitions, target.partitions)
	case !target.missing && target.partitions >= source.Partitions:
		return true, nil
	case !create:
		return false, errNoTopic
	}
	producerMayCreateIt := source.Partitions == 0 && (m.opts.NoTopicCreation || !source.Name.IsPersistent() || to.admin == nil)
	return producerMayCreateIt, nil
}

// describe asks a Pulsar before 3.0.6 by its admin REST, because the question by the binary protocol may create the topic there.
func (r *remote) describe(ctx context.Context, name naming.TopicName) (target remoteTopic, _ error) {
	broker, err := r.Broker(ctx)
	if err != nil {
		return target, err
	}
	exact := broker.Features.GetSupportsGetPartitionedMetadataWithoutAutoCreation()
	if exact || r.admin == nil {
		target.partitions, err = r.Partitions(ctx, name.String())
	} else {
		var t adminclient.Topic
		t, err = r.admin.Topic(ctx, name)
		target.partitions = t.Partitions
	}
	if client.HasCode(err, pulsarpb.ServerError_TopicNotFound) || adminclient.IsNotFound(err) {
		return remoteTopic{missing: true}, nil
	}
	target.unsure = target.partitions == 0 && (!exact || !name.IsPersistent())
	return target, asRefusal(err, "asking for", name)
}

// createOrGrow succeeds also if somebody else has been quicker.
func (r *remote) createOrGrow(ctx context.Context, t adminclient.Topic, missing bool) (err error) {
	switch {
	case r.admin == nil:
		return fmt.Errorf("%w: it has no serviceUrl, or with TLS no serviceUrlTls, to create %s by", errRefused, t.Name)
	case missing:
		err = r.admin.CreateLocalTopic(ctx, t)
	default:
		err = r.admin.GrowLocalTopic(ctx, t)
	}
	if adminclient.StatusOf(err) == http.StatusConflict {
		return nil
	}
	return asRefusal(err, "creating", t.Name)
}

// asRefusal makes an errRefused of a refusal by the admin REST.
func asRefusal(err error, doing string, name naming.TopicName) error {
	if status := adminclient.StatusOf(err); status != 0 {
		return fmt.Errorf("%w: %s %s: %d %.300s", errRefused, doing, name, status, err.Error())
	}
	return err
}
