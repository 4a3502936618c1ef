package pulsar

import (
	"errors"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/authz"
	"geminga/rpc/pulsarpb"
)

// authorize handles a command if the connection's role has the permission. While the metadata is read, the connection's next
// frames wait, so commands keep their order.
func (c *conn) authorize(cmd *command, base *pulsarpb.BaseCommand) error {
	s, id := c.server, c.identity
	r, err := requestOf(cmd.needs, base)
	switch {
	case err != nil:
		c.refuseCommand(base, err)
		return nil //nolint:nilerr // The client has got the error, and its connection goes on.
	case s.catalog.Authorizer.AuthorizeByWatch(id, r) == nil:
		return cmd.handle(c, base)
	}
	c.HoldRequests(func() { err = s.catalog.Authorizer.Authorize(s.life.Context, id, r) }, func() {
		c.auditDenial(base.GetType(), r, err)
		c.authorized(cmd, base, err)
	})
	return nil
}

func (c *conn) authorized(cmd *command, base *pulsarpb.BaseCommand, err error) {
	if err != nil {
		c.refuseCommand(base, err)
		return
	}
	c.grantsChecked = -1 // the grant may have been revoked since it was read
	if err := cmd.handle(c, base); err != nil {
		c.IO.Close(err)
	}
}

// requestOf says what a command is about. A command that it does not know is about the cluster, which no grant covers.
func requestOf(need authz.Need, cmd *pulsarpb.BaseCommand) (r authz.Request, err error) {
	r.Need = need
	switch body := protocol.BodyOf(cmd).(type) {
	case *pulsarpb.CommandProducer:
		return topicRequest(need, body.GetTopic(), body.GetInitialSubscriptionName())
	case *pulsarpb.CommandSubscribe:
		name, err := naming.ParseTopicName(body.GetTopic())
		return authz.ToSubscribe(name, body.GetSubscription(), body.GetDurable()), err
	case *pulsarpb.CommandPartitionedTopicMetadata:
		r, err = topicRequest(need, body.GetTopic(), "")
		if body.GetMetadataAutoCreationEnabled() {
			r = r.Creating()
		}
	case *pulsarpb.CommandScalableTopicLookup:
		r, err = topicRequest(need, body.GetTopic(), "")
		if body.GetCreateIfMissing() {
			r = r.Creating()
		}
	case *pulsarpb.CommandScalableTopicSubscribe:
		name, _, err := naming.ParseAnyName(body.GetTopic())
		return authz.ToSubscribe(name, body.GetSubscription(), true), err // a group of checkpoint consumers is named as one is
	case *pulsarpb.CommandWatchTcAssignments:
		return topicRequest(need, naming.CoordinatorsTopic, "")
	case interface{ GetTopic() string }:
		return topicRequest(need, body.GetTopic(), "")
	case interface{ GetNamespace() string }:
		r.Namespace, err = naming.ParseNamespaceName(body.GetNamespace())
	}
	return r, err
}

func topicRequest(need authz.Need, topic, subscription string) (authz.Request, error) {
	name, _, err := naming.ParseAnyName(topic)
	return authz.OnTopic(need, name, subscription), err
}

// refuseCommand answers with the kind of frame that the client waits for.
func (c *conn) refuseCommand(cmd *pulsarpb.BaseCommand, err error) {
	if errors.Is(err, authz.ErrDenied) {
		c.warn(unlessNotForwarded(ingress.KindDenied, err), "command denied", "command", cmd.GetType().String(), "reason", err)
	}
	if c.refuseFollower(cmd, err) {
		return
	}
	request, _ := protocol.RequestID(cmd)
	code, text := c.server.errors.describe(err)
	switch cmd.GetType() {
	case pulsarpb.BaseCommand_LOOKUP:
		c.replyLookup(request, ownership.Location{}, err)
	case pulsarpb.BaseCommand_PARTITIONED_METADATA:
		c.replyPartitions(request, partitioning{}, err)
	case pulsarpb.BaseCommand_GET_SCHEMA:
		c.reply(&pulsarpb.BaseCommand{
			Type:              pulsarpb.BaseCommand_GET_SCHEMA_RESPONSE.Enum(),
			GetSchemaResponse: &pulsarpb.CommandGetSchemaResponse{RequestId: &request, ErrorCode: code, ErrorMessage: text},
		})
	case pulsarpb.BaseCommand_GET_OR_CREATE_SCHEMA:
		c.reply(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_GET_OR_CREATE_SCHEMA_RESPONSE.Enum(),
			GetOrCreateSchemaResponse: &pulsarpb.CommandGetOrCreateSchemaResponse{
				RequestId: &request, ErrorCode: code, ErrorMessage: text,
			},
		})
	default:
		c.fail(request, err)
	}
}

// closeRevoked closes the producers, consumers, watchers and followers that the role may not have any more. It runs at each
// tick, and looks only after grants have changed.
func (c *conn) closeRevoked() {
	s := c.server
	if !s.opts.Authorization.Enabled {
		return
	}
	changes, known := s.catalog.Authorizer.GrantChanges()
	if changes == c.grantsChecked || !known {
		return
	}
	c.grantsChecked = changes
	revoked := func(r authz.Request) bool {
		err := s.catalog.Authorizer.AuthorizeByWatch(c.identity, r)
		if err != nil {
			c.warn(ingress.KindDenied, "permission revoked while in use", "reason", err)
			c.audit("keep using", r.Resource(), "", err)
		}
		return err != nil
	}
	for id, p := range c.producers {
		need := authz.Produce
		if p.state == ready && p.Replicator {
			need = authz.Replicate
		}
		if revoked(authz.OnTopic(need, p.topicName, "")) {
			c.producerClosed(id)
		}
	}
	for id, k := range c.consumers {
		if revoked(authz.ToSubscribe(k.topicName, k.subscription, k.durable)) {
			c.consumerClosed(id)
		}
	}
	for id, w := range c.watchers {
		if revoked(authz.Request{Need: authz.Lookup, Namespace: w.Namespace}) {
			c.closeWatcher(id)
		}
	}
	for _, f := range c.followers {
		if revoked(f.need) {
			c.IO.Close(authz.ErrDenied) // no command tells a client that its updates have ended
			return
		}
	}
}
