package replicator

import (
	"context"
	"fmt"
	"net/http"

	"geminga/pkg/messaging/adminclient"
	"geminga/pkg/messaging/client"
	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// remoteTopic is what another cluster says of a topic.
type remoteTopic struct {
	partitions int
	missing    bool
	unsure     bool // it answers 0 for a missing topic too
}

// prepareTopic makes sure that a topic is of the same kind in another cluster, and has at least as many partitions. A producer must
// not come first: it could make that cluster create the topic in its own way.
func (m *Manager) prepareTopic(ctx context.Context, to *remote, name naming.TopicName, create bool) error {
	here, err := m.catalog.Partitions(ctx, name.Partitioned())
	if err != nil {
		return err
	}
	if here > 0 {
		name = name.Partitioned()
	}
	wanted := adminclient.Topic{Name: name, Partitions: here}
	for tried := false; ; tried = true {
		there, err := to.describe(ctx, name)
		if err != nil {
			return err
		}
		missing := there.missing || there.unsure && !tried && (here > 0 || create)
		switch {
		case !missing && (here == 0) != (there.partitions == 0):
			return fmt.Errorf("%w: %s has %d partitions here and %d there, where 0 is a topic without any", errRefused, name, here, there.partitions)
		case !missing && there.partitions >= here:
			return nil
		case !create:
			return errNoTopic
		case here == 0 && (m.opts.NoTopicCreation || !name.IsPersistent() || to.admin == nil):
			return nil // the producer may create it
		case m.opts.NoTopicCreation || tried:
			return fmt.Errorf("%w: %s has %d partitions here, and there it is missing or has fewer", errRefused, name, here)
		}
		if err := to.createOrGrow(ctx, wanted, missing); err != nil {
			return err
		}
	}
}

// describe asks a Pulsar before 3.0.6 by its admin REST, because the question by the binary protocol may create the topic there.
func (r *remote) describe(ctx context.Context, name naming.TopicName) (there remoteTopic, _ error) {
	broker, err := r.Broker(ctx)
	if err != nil {
		return there, err
	}
	exact := broker.Features.GetSupportsGetPartitionedMetadataWithoutAutoCreation()
	if exact || r.admin == nil {
		there.partitions, err = r.Partitions(ctx, name.String())
	} else {
		var t adminclient.Topic
		t, err = r.admin.Topic(ctx, name)
		there.partitions = t.Partitions
	}
	if client.HasCode(err, pulsarpb.ServerError_TopicNotFound) || adminclient.IsNotFound(err) {
		return remoteTopic{missing: true}, nil
	}
	there.unsure = there.partitions == 0 && (!exact || !name.IsPersistent())
	return there, asRefusal(err, "asking for", name)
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
