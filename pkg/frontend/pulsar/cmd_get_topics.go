package pulsar

import (
	"context"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// GET_TOPICS_OF_NAMESPACE lists the topics of a namespace by their full names, partitions each by itself, or says that the
// client's hash is still that of the list. A pattern that the broker cannot apply is left to the client (filtered=false). A
// namespace that does not exist has no topics. Topics that are not persistent are those that are open on some broker.
func handleGetTopics(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.GetTopicsOfNamespace
	ingress.AskMetadata(c.Conn, func(ctx context.Context) (*pulsarpb.CommandGetTopicsOfNamespaceResponse, error) {
		return listTopics(ctx, c.server.catalog, req)
	}, func(r *pulsarpb.CommandGetTopicsOfNamespaceResponse, err error) {
		if err != nil {
			c.fail(req.GetRequestId(), err)
			return
		}
		c.reply(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_GET_TOPICS_OF_NAMESPACE_RESPONSE.Enum(), GetTopicsOfNamespaceResponse: r,
		})
	})
	return nil
}

func listTopics(
	ctx context.Context, records *catalog.Catalog, req *pulsarpb.CommandGetTopicsOfNamespace,
) (*pulsarpb.CommandGetTopicsOfNamespaceResponse, error) {
	ns, err := naming.ParseNamespaceName(req.GetNamespace())
	var names []string
	if err == nil && req.GetMode() != pulsarpb.CommandGetTopicsOfNamespace_NON_PERSISTENT {
		names, err = records.Namespaces.PersistentTopics(ctx, ns)
	}
	if err != nil {
		return nil, err
	}
	if req.GetMode() != pulsarpb.CommandGetTopicsOfNamespace_PERSISTENT {
		names = append(records.Lists.NonPersistentTopics(ctx, ns), names...) // they sort first
	}
	pattern, err := catalog.CompilePattern(req.GetTopicsPattern())
	filtered := req.TopicsPattern != nil && err == nil
	if filtered {
		names = pattern.Filter(names)
	}
	hash := catalog.ListHash(names)
	changed := hash != req.GetTopicsHash()
	if !changed {
		names = nil
	}
	return &pulsarpb.CommandGetTopicsOfNamespaceResponse{
		RequestId: proto.Uint64(req.GetRequestId()), Topics: names, Filtered: &filtered, TopicsHash: &hash, Changed: &changed,
	}, nil
}
