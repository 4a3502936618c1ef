package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	endpointOfBrokers       = 1
	codeUnsupportedEndpoint = 115
)

// DescribeCluster tells what Metadata tells of the brokers.
func handleDescribeCluster(ctx context.Context, c *client, req *kmsg.DescribeClusterRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeClusterResponse()
	if req.Version > 0 && req.EndpointType != endpointOfBrokers {
		resp.ErrorCode, resp.ErrorMessage = codeUnsupportedEndpoint,
			new("there are no controllers: any broker takes an administrator's requests")
		return resp
	}
	ctx, cancel := context.WithTimeout(ctx, metadataPatience)
	defer cancel()
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = c.clusterOperations(ctx)
	}
	resp.ClusterID = c.front.own.ClusterID(ctx)
	for _, n := range c.front.brokers(ctx, c.listener).nodes {
		resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{
			NodeID: n.id, Host: n.host, Port: n.port, Rack: orNull(n.rack),
		})
	}
	if len(resp.Brokers) > 0 {
		resp.ControllerID = resp.Brokers[0].NodeID
	}
	return resp
}
