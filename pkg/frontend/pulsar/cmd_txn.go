package pulsar

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/statelog"
	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/authz"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
	"geminga/rpc/pulsarpb"
)

const (
	defaultTxnTimeout = time.Minute // that of the Java client
	longestTxnTimeout = 100 * 365 * 24 * time.Hour
	// txnPatience is longer than clients wait by default. They then repeat a request, or learn that its outcome is unknown.
	txnPatience = time.Minute
)

var (
	errOnlyForBrokers = errors.New("only coordinators end transactions in topics and subscriptions")
	errNoAction       = errors.New("END_TXN says neither commit nor abort")
)

// txnCodes are the errors that clients take as final. A commit that comes after an abort is TransactionNotFound, as in Pulsar:
// Flink takes InvalidTxnStatus for a commit that has succeeded before.
//
//nolint:gochecknoglobals // a table that is only read
var txnCodes = []errorCode{
	{txnstate.ErrUnknown, pulsarpb.ServerError_TransactionNotFound},
	{txnstate.ErrAborted, pulsarpb.ServerError_TransactionNotFound},
	{txnstate.ErrOtherRole, pulsarpb.ServerError_TransactionNotFound},
	{txncoordinator.ErrNoCoordinator, pulsarpb.ServerError_TransactionNotFound},
	{txnstate.ErrCommitted, pulsarpb.ServerError_InvalidTxnStatus},
	{txnstate.ErrDuplicate, pulsarpb.ServerError_TransactionConflict},
	{txnstate.ErrLimit, pulsarpb.ServerError_NotAllowedError},
	{txnstate.ErrBadName, pulsarpb.ServerError_NotAllowedError},
	{errNoAction, pulsarpb.ServerError_NotAllowedError},
	{errNoTransactions, pulsarpb.ServerError_NotAllowedError},
	{authz.ErrDenied, pulsarpb.ServerError_AuthorizationError},
	{naming.ErrBadTopicName, pulsarpb.ServerError_InvalidTopicName},
	{naming.ErrBadNamespace, pulsarpb.ServerError_InvalidTopicName},
}

// txnError returns the fields of a response. After TransactionCoordinatorNotFound the Java client looks its coordinator up again
// and repeats the request; after any other code it does not.
func (c *conn) txnError(err error) (*protocol.ServerError, *string) {
	if err == nil {
		return nil, nil
	}
	code := pulsarpb.ServerError_TransactionCoordinatorNotFound
	for _, row := range txnCodes {
		if errors.Is(err, row.sentinel) {
			code = row.code
			break
		}
	}
	return &code, new(c.server.errors.text(code, err))
}

// askCoordinator runs a request on a goroutine, and its answer on the loop. Without transactions it answers ERROR,
// NotAllowedError, which every client takes for a failed request.
func (c *conn) askCoordinator(
	request uint64, ask func(context.Context, txnstate.Caller) error, answer func(*protocol.ServerError, *string),
) {
	s := c.server
	if s.transactions == nil {
		c.fail(request, errNoTransactions)
		return
	}
	who := s.transactions.Caller(c.identity)
	c.BeginRequest()
	go func() {
		ctx, cancel := context.WithTimeout(s.life.Context, txnPatience)
		defer cancel()
		err := ask(ctx, who)
		for errors.Is(err, statelog.ErrLoading) && !c.Gone() && ctx.Err() == nil { // it has waited, and has not run
			err = ask(ctx, who)
		}
		c.Post(func() {
			c.EndRequest()
			code, text := c.txnError(err)
			if errors.Is(err, authz.ErrDenied) {
				c.audit("TRANSACTION", "", "", err)
			}
			if errors.Is(err, authz.ErrDenied) || errors.Is(err, txnstate.ErrOtherRole) || errors.Is(err, txnstate.ErrLimit) {
				c.warn(ingress.KindDenied, "request of a transaction refused", "reason", err)
			}
			if code == nil || *code != pulsarpb.ServerError_TransactionCoordinatorNotFound || !c.keepsItsCoordinators() {
				answer(code, text)
			} else if !c.IsClosed {
				c.IO.Close(err)
			}
		})
	}()
}

// TC_CLIENT_CONNECT_REQUEST loads a coordinator on the broker that a lookup of its name has led to.
func handleTCConnect(c *conn, cmd *pulsarpb.BaseCommand) error {
	req, s := cmd.TcClientConnectRequest, c.server
	c.askCoordinator(req.GetRequestId(), func(ctx context.Context, _ txnstate.Caller) error {
		return s.metadata.Retry(ctx, func(ctx context.Context) error { return s.transactions.Connect(ctx, req.GetTcId()) })
	}, func(code *protocol.ServerError, text *string) {
		c.reply(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_TC_CLIENT_CONNECT_RESPONSE.Enum(),
			TcClientConnectResponse: &pulsarpb.CommandTcClientConnectResponse{
				RequestId: new(req.GetRequestId()), Error: code, Message: text,
			},
		})
	})
	return nil
}

// NEW_TXN opens a transaction that belongs to the connection's role. All clients put milliseconds into txn_ttl_seconds.
func handleNewTxn(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.NewTxn
	id, timeout := txn.ID{Most: req.GetTcId()}, defaultTxnTimeout
	if ms := req.GetTxnTtlSeconds(); ms > 0 {
		timeout = time.Duration(min(ms, uint64(longestTxnTimeout.Milliseconds()))) * time.Millisecond
	}
	answer := func(code *protocol.ServerError, text *string) {
		r := &pulsarpb.CommandNewTxnResponse{RequestId: new(req.GetRequestId()), TxnidMostBits: &id.Most, Error: code, Message: text}
		if code == nil {
			r.TxnidLeastBits = &id.Least
		}
		c.reply(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_NEW_TXN_RESPONSE.Enum(), NewTxnResponse: r})
	}
	if c.server.transactions == nil { // the Java client waits for this response and no other
		answer(pulsarpb.ServerError_TransactionCoordinatorNotFound.Enum(), new(errNoTransactions.Error()))
		return nil
	}
	c.askCoordinator(req.GetRequestId(), func(ctx context.Context, who txnstate.Caller) (err error) {
		id, err = c.server.transactions.Begin(ctx, who, req.GetTcId(), timeout)
		return err
	}, answer)
	return nil
}

// ADD_PARTITION_TO_TXN comes before the first SEND to a partition, and needs the permission to produce there.
func handleAddPartitionToTxn(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.AddPartitionToTxn
	id := txn.ID{Most: req.GetTxnidMostBits(), Least: req.GetTxnidLeastBits()}
	var wanted []txnstate.Participant
	for _, name := range req.Partitions {
		wanted = append(wanted, txnstate.Participant{Kind: txnstate.Partition, Topic: name})
	}
	c.askCoordinator(req.GetRequestId(), c.addToTxn(id, wanted), func(code *protocol.ServerError, text *string) {
		c.reply(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_ADD_PARTITION_TO_TXN_RESPONSE.Enum(),
			AddPartitionToTxnResponse: &pulsarpb.CommandAddPartitionToTxnResponse{
				RequestId: new(req.GetRequestId()), TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least, Error: code, Message: text,
			},
		})
	})
	return nil
}

// ADD_SUBSCRIPTION_TO_TXN comes before the first ACK of a subscription, and needs the permission to consume with it.
func handleAddSubscriptionToTxn(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.AddSubscriptionToTxn
	id := txn.ID{Most: req.GetTxnidMostBits(), Least: req.GetTxnidLeastBits()}
	var wanted []txnstate.Participant
	for _, s := range req.Subscription {
		wanted = append(wanted, txnstate.Participant{Kind: txnstate.Subscription, Topic: s.GetTopic(), Name: s.GetSubscription()})
	}
	c.askCoordinator(req.GetRequestId(), c.addToTxn(id, wanted), func(code *protocol.ServerError, text *string) {
		c.reply(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_ADD_SUBSCRIPTION_TO_TXN_RESPONSE.Enum(),
			AddSubscriptionToTxnResponse: &pulsarpb.CommandAddSubscriptionToTxnResponse{
				RequestId: new(req.GetRequestId()), TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least, Error: code, Message: text,
			},
		})
	})
	return nil
}

// addToTxn takes participants whose topics are as the client has written them.
func (c *conn) addToTxn(id txn.ID, wanted []txnstate.Participant) func(context.Context, txnstate.Caller) error {
	s, identity := c.server, c.identity
	return func(ctx context.Context, who txnstate.Caller) error {
		members := make([]txnstate.Member, min(len(wanted), txnstate.MaxParticipants+1))
		for i := range members {
			p, need := wanted[i], authz.Produce
			name, err := naming.ParseTopicName(p.Topic)
			if p.Kind == txnstate.Subscription {
				need = authz.Consume
				if p.Name == "" {
					err = txnstate.ErrBadName
				}
			}
			if err == nil && !who.Superuser {
				err = s.catalog.Authorizer.Authorize(ctx, identity, authz.OnTopic(need, name, p.Name))
			}
			if err != nil {
				return err
			}
			members[i].Participant = p
			if name.String() != p.Topic {
				members[i].Topic, members[i].Alias = name.String(), p.Topic
			}
		}
		return s.transactions.Add(ctx, who, id, members)
	}
}

// END_TXN is answered when all participants have ended the transaction. Any connection of its role may send it, and one that
// repeats it gets the same answer.
func handleEndTxn(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.EndTxn
	id := txn.ID{Most: req.GetTxnidMostBits(), Least: req.GetTxnidLeastBits()}
	answered := c.refusesSecondEnd() && c.lastEnded == id
	c.askCoordinator(req.GetRequestId(), func(ctx context.Context, who txnstate.Caller) error {
		switch {
		case req.TxnAction == nil || req.GetTxnAction() != pulsarpb.TxnAction_COMMIT && req.GetTxnAction() != pulsarpb.TxnAction_ABORT:
			return errNoAction
		case answered:
			return fmt.Errorf("%w: this connection has ended it", txnstate.ErrUnknown)
		}
		return c.server.transactions.End(ctx, who, id, req.GetTxnAction() == pulsarpb.TxnAction_COMMIT)
	}, func(code *protocol.ServerError, text *string) {
		if code == nil {
			c.lastEnded = id
		}
		c.reply(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_END_TXN_RESPONSE.Enum(),
			EndTxnResponse: &pulsarpb.CommandEndTxnResponse{
				RequestId: new(req.GetRequestId()), TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least, Error: code, Message: text,
			},
		})
	})
	return nil
}

// END_TXN_ON_PARTITION and END_TXN_ON_SUBSCRIPTION are how Pulsar's brokers call each other. Ours use the admin API.
func handleEndTxnOnParticipant(c *conn, cmd *pulsarpb.BaseCommand) error {
	id, ok := protocol.RequestID(cmd)
	if !ok {
		return c.violation("command without request id", "command", cmd.GetType().String())
	}
	c.fail(id, errOnlyForBrokers)
	return nil
}
