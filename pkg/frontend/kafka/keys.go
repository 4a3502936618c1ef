package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/sharing"
)

// apiKey is a request that clients may send, in the versions from least to most.
type apiKey struct {
	least, most int16
	handle      func(context.Context, *conn, kmsg.Request) kmsg.Response // a client's Produce runs on the loop instead
	served      bool
	beforeLogin bool
}

// serve is for a handler that needs to know only who asks.
func serve[R kmsg.Request](least, most int16, handle func(context.Context, *client, R) kmsg.Response) apiKey {
	return servePart(least, most, handle, func(c *conn) *client { return &c.client })
}

// serveFetcher is for a handler that uses the partitions which its connection reads.
func serveFetcher[R kmsg.Request](least, most int16, handle func(context.Context, *fetcher, R) kmsg.Response) apiKey {
	return servePart(least, most, handle, func(c *conn) *fetcher { return &c.fetcher })
}

// serveLogin is for a step of the login.
func serveLogin[R kmsg.Request](least, most int16, handle func(context.Context, *login, R) kmsg.Response) apiKey {
	return servePart(least, most, handle, func(c *conn) *login { return &c.login }).alsoBeforeLogin()
}

func servePart[P any, R kmsg.Request](
	least, most int16, handle func(context.Context, P, R) kmsg.Response, partOf func(*conn) P,
) apiKey {
	return apiKey{least: least, most: most, served: true,
		handle: func(ctx context.Context, c *conn, req kmsg.Request) kmsg.Response {
			return handle(ctx, partOf(c), req.(R))
		}}
}

func (k apiKey) alsoBeforeLogin() apiKey {
	k.beforeLogin = true
	return k
}

// keyTable has the requests by their keys. The newest versions name topics by their ids.
func keyTable() []apiKey {
	return []apiKey{
		kmsg.Produce:              serve(0, 13, handleImport),
		kmsg.Fetch:                serveFetcher(4, 18, handleFetch),
		kmsg.ListOffsets:          serveFetcher(1, 11, handleListOffsets),
		kmsg.Metadata:             serve(0, 13, handleMetadata),
		kmsg.OffsetForLeaderEpoch: serveFetcher(2, 4, handleOffsetForLeaderEpoch),
		kmsg.InitProducerID:       serve(0, 5, handleInitProducerID),

		kmsg.CreateTopics:               serve(0, 7, handleCreateTopics),
		kmsg.DeleteTopics:               serve(0, 6, handleDeleteTopics),
		kmsg.CreatePartitions:           serve(0, 3, handleCreatePartitions),
		kmsg.DeleteRecords:              serve(0, 2, handleDeleteRecords),
		kmsg.DescribeProducers:          serve(0, 0, handleDescribeProducers),
		kmsg.DescribeCluster:            serve(0, 2, handleDescribeCluster),
		kmsg.DescribeQuorum:             serve(0, 2, handleDescribeQuorum),
		kmsg.ListConfigResources:        serve(0, 1, handleListConfigResources),
		kmsg.DescribeLogDirs:            serve(0, 4, handleDescribeLogDirs),
		kmsg.DescribeConfigs:            serve(0, 4, handleDescribeConfigs),
		kmsg.AlterConfigs:               serve(0, 2, handleAlterConfigs),
		kmsg.IncrementalAlterConfigs:    serve(0, 1, handleIncrementalAlterConfigs),
		kmsg.ListPartitionReassignments: serve(0, 0, handleListPartitionReassignments),
		kmsg.AlterPartitionAssignments:  serve(0, 1, handleAlterPartitionReassignments),
		kmsg.ElectLeaders:               serve(0, 2, handleElectLeaders),

		kmsg.DescribeACLs:                 serveAccess(0, 3, accessCall.DescribeACLs),
		kmsg.CreateACLs:                   serveAccess(0, 3, accessCall.CreateACLs),
		kmsg.DeleteACLs:                   serveAccess(0, 3, accessCall.DeleteACLs),
		kmsg.DescribeUserSCRAMCredentials: serveAccess(0, 0, accessCall.DescribeUsers),
		kmsg.AlterUserSCRAMCredentials:    serveAccess(0, 0, accessCall.AlterUsers),
		kmsg.DescribeClientQuotas:         serveAccess(0, 1, accessCall.DescribeQuotas),
		kmsg.AlterClientQuotas:            serveAccess(0, 1, accessCall.AlterQuotas),

		kmsg.FindCoordinator:        serve(0, 5, handleFindCoordinator),
		kmsg.JoinGroup:              serve(0, 9, handleJoinGroup),
		kmsg.SyncGroup:              serve(0, 5, handleSyncGroup),
		kmsg.Heartbeat:              serve(0, 4, handleHeartbeat),
		kmsg.LeaveGroup:             serve(0, 5, handleLeaveGroup),
		kmsg.OffsetCommit:           serveOffsetCommit(1, 10),
		kmsg.OffsetFetch:            serve(1, 10, handleOffsetFetch),
		kmsg.OffsetDelete:           serve(0, 0, handleOffsetDelete),
		kmsg.DescribeGroups:         serve(0, 6, handleDescribeGroups),
		kmsg.ListGroups:             serve(0, 5, handleListGroups),
		kmsg.DeleteGroups:           serve(0, 2, handleDeleteGroups),
		kmsg.ConsumerGroupHeartbeat: serve(0, 1, handleConsumerGroupHeartbeat),
		kmsg.ConsumerGroupDescribe:  serve(0, 1, handleConsumerGroupDescribe),

		kmsg.ShareGroupHeartbeat:       serveShare(1, 1, (*sharing.Service).Heartbeat),
		kmsg.ShareGroupDescribe:        serveShare(1, 1, (*sharing.Service).Describe),
		kmsg.ShareFetch:                serveFetcher(1, 2, handleShareFetch),
		kmsg.ShareAcknowledge:          serveShare(1, 2, (*sharing.Service).Acknowledge),
		kmsg.DescribeShareGroupOffsets: serveShare(0, 1, (*sharing.Service).DescribeOffsets),
		kmsg.AlterShareGroupOffsets:    serveShare(0, 0, (*sharing.Service).AlterOffsets),
		kmsg.DeleteShareGroupOffsets:   serveShare(0, 0, (*sharing.Service).DeleteOffsets),

		kmsg.AddPartitionsToTxn:   serve(0, 3, handleAddPartitionsToTxn),
		kmsg.AddOffsetsToTxn:      serve(0, 4, handleAddOffsetsToTxn),
		kmsg.EndTxn:               serve(0, 5, handleEndTxn),
		kmsg.TxnOffsetCommit:      serve(0, 6, handleTxnOffsetCommit),
		kmsg.WriteTxnMarkers:      serve(0, 1, handleWriteTxnMarkers),
		kmsg.DescribeTransactions: serve(0, 0, handleDescribeTransactions),
		kmsg.ListTransactions:     serve(0, 1, handleListTransactions),

		kmsg.ApiVersions:      serve(0, 4, handleAPIVersions).alsoBeforeLogin(),
		kmsg.SASLHandshake:    serveLogin(0, 1, handleSASLHandshake),
		kmsg.SASLAuthenticate: serveLogin(0, 2, handleSASLAuthenticate),
	}
}
