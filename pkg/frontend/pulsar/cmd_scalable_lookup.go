package pulsar

import (
	"cmp"
	"context"

	"geminga/pkg/broker/scalable"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/layout"
	"geminga/rpc/pulsarpb"
)

// SCALABLE_TOPIC_LOOKUP asks for the graph of a topic's segments. SCALABLE_TOPIC_UPDATE has it, at once and after each change. A
// persistent topic gets a graph with a segment for each partition. A missing topic is created in the domain that the client has
// named, if the policies allow it. Any broker takes SCALABLE_TOPIC_SUBSCRIBE, so this one names itself as the controller.
func handleScalableLookup(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.ScalableTopicLookup
	name, isScalable, err := naming.ParseAnyName(req.GetTopic())
	if err != nil {
		c.refuseCommand(cmd, err)
		return nil // the client has got the error, and its connection goes on
	}
	own, _ := c.server.listeners.OwnListener(cmp.Or(c.lookupListener, c.Listener))
	url := own.For(c.IO.TLS()) // Java reads only the first of the two fields
	c.follow(cmd, req.GetSessionId(), func(ctx context.Context, send func(*pulsarpb.BaseCommand)) error {
		lookup := scalable.Lookup{Topic: name, Scalable: isScalable, Create: req.GetCreateIfMissing()}
		return c.server.scalable.FollowGraph(ctx, lookup, func(r *layout.Record) {
			graph := graphOf(name, r)
			graph.ControllerBrokerUrl, graph.ControllerBrokerUrlTls = textOrAbsent(url), textOrAbsent(own.TLS)
			send(&pulsarpb.BaseCommand{
				Type: pulsarpb.BaseCommand_SCALABLE_TOPIC_UPDATE.Enum(),
				ScalableTopicUpdate: &pulsarpb.CommandScalableTopicUpdate{
					SessionId: new(req.GetSessionId()), Graph: graph, ResolvedTopicName: new(name.AsScalable()),
				},
			})
		})
	})
	return nil
}

// SCALABLE_TOPIC_CLOSE ends the updates of a graph. It has no answer.
func handleScalableClose(c *conn, cmd *pulsarpb.BaseCommand) error {
	c.stopFollower(followerKey{pulsarpb.BaseCommand_SCALABLE_TOPIC_LOOKUP, cmd.ScalableTopicClose.GetSessionId()}, errLeft)
	return nil
}

func graphOf(name naming.TopicName, r *layout.Record) *pulsarpb.ScalableGraph {
	graph := &pulsarpb.ScalableGraph{Epoch: new(uint64(r.Epoch))}
	for _, s := range r.Segments {
		out := &pulsarpb.ScalableSegment{
			SegmentId: new(uint64(s.ID)), HashStart: new(uint32(s.Start)), HashEnd: new(uint32(s.End)),
			State: pulsarpb.ScalableSegment_ACTIVE.Enum(), ParentIds: unsigned(s.Parents), ChildIds: unsigned(s.Children),
			CreatedAtEpoch: new(uint64(s.CreatedEpoch)), CreatedAtMs: new(uint64(s.CreatedAt)),
		}
		if s.Sealed() {
			out.State = pulsarpb.ScalableSegment_SEALED.Enum()
			out.SealedAtEpoch, out.SealedAtMs = new(uint64(s.SealedEpoch)), new(uint64(s.SealedAt))
		}
		if s.Legacy {
			out.LegacyTopicName = new(r.NameOf(name, s).String())
		}
		for i := 1; i < s.Buckets && !s.Sealed(); i++ { // only producers need them
			out.EntryBucketSplits = append(out.EntryBucketSplits, uint32(s.BucketStart(i)))
		}
		graph.Segments = append(graph.Segments, out)
	}
	return graph
}

func unsigned(ids []int64) (out []uint64) {
	for _, id := range ids {
		out = append(out, uint64(id))
	}
	return out
}

func textOrAbsent(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
