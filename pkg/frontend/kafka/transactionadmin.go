package kafka

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/authz"
	"geminga/pkg/transactions/txnstate"
)

// stateNames are Kafka's names of the statuses, and then of those that only Kafka has.
var stateNames = []string{
	txnstate.Empty: "Empty", txnstate.Open: "Ongoing", txnstate.Committing: "PrepareCommit", txnstate.Aborting: "PrepareAbort",
	txnstate.Committed: "CompleteCommit", txnstate.Aborted: "CompleteAbort", "Dead", "PrepareEpochFence",
}

// DescribeTransactions shows a transactional id to the role that owns it, and to those that an ACL allows.
func handleDescribeTransactions(ctx context.Context, c *client, req *kmsg.DescribeTransactionsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeoutCause(ctx, txnPatience, errTxnWaits)
	defer cancel()
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range distinct(req.TransactionalIDs, itself) {
		var p txnstate.ProducerInfo
		who, err := c.txnCaller(ctx, authz.DescribeTransactionalID, id)
		if err == nil {
			p, err = c.front.core.Transactions.Producer(ctx, who, id)
		}
		state := kmsg.DescribeTransactionsResponseTransactionState{
			TransactionalID: id, ErrorCode: c.txnCode(err, true), StartTimestamp: -1,
		}
		if err == nil {
			state.State, state.TimeoutMillis = stateNames[p.Status], int32(p.Timeout.Milliseconds())
			state.ProducerID, state.ProducerEpoch, state.Topics = p.Producer.ID, p.Producer.Epoch,
				partitionsOf(c, p.Transaction.Members)
		}
		if opened := p.Transaction.Opened; !opened.IsZero() {
			state.StartTimestamp = opened.UnixMilli()
		}
		resp.TransactionStates = append(resp.TransactionStates, state)
	}
	return resp
}

func partitionsOf(c *client, members []txnstate.Member) (topics []kmsg.DescribeTransactionsResponseTransactionStateTopic) {
	byTopic := map[string][]int32{}
	for _, m := range members {
		name, err := naming.ParseTopicName(m.Topic)
		if err == nil && m.Kind == txnstate.Partition && c.may(authz.OnTopic(authz.Lookup, name, "")) {
			shown := c.front.kafkaName(name.Partitioned())
			byTopic[shown] = append(byTopic[shown], int32(max(0, name.Partition)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		topics = append(topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: name, Partitions: byTopic[name]})
	}
	return topics
}

// ListTransactions lists the caller's transactional ids on this broker. Clients ask every broker.
func handleListTransactions(ctx context.Context, c *client, req *kmsg.ListTransactionsRequest) kmsg.Response {
	resp, s := kmsg.NewPtrListTransactionsResponse(), c.front.core.Transactions
	var states []string
	for _, state := range req.StateFilters {
		if !slices.Contains(stateNames, state) {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, state)
		} else if !slices.Contains(states, state) {
			states = append(states, state)
		}
	}
	if s == nil {
		return resp
	}
	all, err := visibleProducers(ctx, c)
	if err != nil {
		resp.ErrorCode = codeCoordinatorLoading
	}
	slices.Sort(req.ProducerIDFilters)
	for _, p := range all {
		_, named := slices.BinarySearch(req.ProducerIDFilters, p.Producer.ID)
		opened := p.Transaction.Opened
		switch {
		case len(req.StateFilters) > 0 && !slices.Contains(states, stateNames[p.Status]):
		case len(req.ProducerIDFilters) > 0 && !named:
		case req.DurationFilterMillis >= 0 && (opened.IsZero() || time.Since(opened).Milliseconds() <= req.DurationFilterMillis):
		default:
			resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: p.TransactionalID, ProducerID: p.Producer.ID, TransactionState: stateNames[p.Status],
			})
		}
	}
	return resp
}

func visibleProducers(ctx context.Context, c *client) ([]txnstate.ProducerInfo, error) {
	core, id := c.front.core, c.identity
	who := core.Transactions.Caller(id)
	all, err := core.Transactions.Producers(ctx, txnstate.Caller{Superuser: true})
	return slices.DeleteFunc(all, func(p txnstate.ProducerInfo) bool {
		d := core.Catalog.Authorizer.DecideByWatch(id, authz.Request{Need: authz.DescribeTransactionalID, Name: p.TransactionalID})
		return d.Err != nil || d.OnlyOwn && !who.May(p.Owner)
	}), err
}

// WriteTxnMarkers is how kafka-transactions aborts a transaction in one partition. Here the whole transaction is aborted, by its
// coordinator, so that it cannot commit without that partition.
func handleWriteTxnMarkers(ctx context.Context, c *client, req *kmsg.WriteTxnMarkersRequest) kmsg.Response {
	resp, s := kmsg.NewPtrWriteTxnMarkersResponse(), c.front.core.Transactions
	for _, m := range req.Markers {
		var code int16
		switch {
		case s == nil || !c.may(authz.Request{Need: authz.AlterCluster}) && !c.may(authz.Request{Need: authz.ActAsBroker}):
			code = codeNoTransactions
		case m.Committed:
			code = codePolicyViolation
		default:
			code = c.txnCode(s.AbortProducer(ctx, txnstate.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}), false)
		}
		marker := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: code})
			}
			marker.Topics = append(marker.Topics, topic)
		}
		resp.Markers = append(resp.Markers, marker)
	}
	return resp
}
