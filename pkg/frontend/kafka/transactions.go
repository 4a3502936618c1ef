package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

// Codes of the requests of transactions.
const (
	codeInvalidProducerMapping = 49
	codeInvalidTxnTimeout      = 50
	codeConcurrentTransactions = 51
	codeNotAttempted           = 55
	codeProducerFenced         = 90
	codeUnknownTransactionalID = 105
)

// txnPatience is how long a request waits for the end of its producer's last transaction. Clients then ask again.
const txnPatience = 10 * time.Second

// txnCodes maps the refusals of a coordinator. After ErrOldConnection the connection closes, and a client that is still there
// comes back on a newer one.
//
//nolint:gochecknoglobals // a table that is only read
var txnCodes = []struct {
	err  error
	code int16
}{
	{authz.ErrDenied, codeTransactionalIDDenied},
	{txnstate.ErrOtherRole, codeTransactionalIDDenied},
	{errNoTransactions, codeTransactionalIDDenied},
	{txnstate.ErrUnknownProducer, codeInvalidProducerMapping},
	{txnstate.ErrFenced, codeProducerFenced},
	{txnstate.ErrBadTimeout, codeInvalidTxnTimeout},
	{txnstate.ErrBadName, int16(group.InvalidRequest)},
	{txnstate.ErrLimit, codePolicyViolation},
	{txnstate.ErrNotOpen, int16(group.InvalidTransactionState)},
	{txnstate.ErrCommitted, int16(group.InvalidTransactionState)},
	{txnstate.ErrAborted, int16(group.InvalidTransactionState)},
	{txnstate.ErrUnknown, codeUnknownTransactionalID},
	{txnstate.ErrOldConnection, codeNotCoordinator},
}

// txnCode returns the code for a coordinator's error. Older versions of the requests do not know PRODUCER_FENCED.
func (c *client) txnCode(err error, knowsFenced bool) int16 {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, txnstate.ErrFenced) && !knowsFenced:
		return codeInvalidProducerEpoch
	case errors.Is(err, txnstate.ErrOldConnection):
		c.refusal = err
	case errors.Is(err, errTxnWaits):
		return codeConcurrentTransactions
	case errors.Is(err, statelog.ErrNotCoordinator), errors.Is(err, statelog.ErrLoading):
		return c.groupCode(0, err)
	}
	for _, row := range txnCodes {
		if errors.Is(err, row.err) {
			if row.code != codeUnknownTransactionalID { // these answers have no place for a text
				c.Warn(ingress.KindNotAdmitted, "Kafka transaction refused", "client", c.clientID, "reason", err)
			}
			return row.code
		}
	}
	return codeCoordinatorNotAvailable
}

var errTxnWaits = errors.New("the coordinator has not answered in time")

// txnCaller returns who the client is to the coordinator of a transactional id, if it may ask that at all.
func (c *client) txnCaller(ctx context.Context, need authz.Need, transactionalID string) (txnstate.Caller, error) {
	s := c.front.core.Transactions
	if s == nil {
		return txnstate.Caller{}, errNoTransactions
	}
	who, d := s.Caller(c.identity), c.decide(ctx, authz.Request{Need: need, Name: transactionalID})
	who.TakesOver = d.Err == nil && d.ACL != nil
	return who, d.Err
}

// txnRefusal returns the code that comes before those of a request's topics, or 0.
func (c *client) txnRefusal(ctx context.Context, transactionalID string) int16 {
	_, err := c.txnCaller(ctx, authz.UseTransactionalID, transactionalID)
	return c.txnCode(err, true)
}

// inSession runs a request of a transactional producer.
func (c *client) inSession(
	ctx context.Context, transactionalID string, id int64, epoch int16, do func(context.Context, txnstate.Session) error,
) error {
	who, err := c.txnCaller(ctx, authz.UseTransactionalID, transactionalID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, txnPatience, errTxnWaits)
	defer cancel()
	from := txnstate.Session{
		Caller: who, TransactionalID: transactionalID, Producer: txnstate.Producer{ID: id, Epoch: epoch},
	}
	from.Connected = c.accepted
	return do(ctx, from)
}

// InitProducerId gives an idempotent producer a new id: among 2^63 random ones, none comes twice. A transactional producer gets
// its id and epoch from its coordinator.
func handleInitProducerID(ctx context.Context, c *client, req *kmsg.InitProducerIDRequest) kmsg.Response {
	resp := kmsg.NewPtrInitProducerIDResponse()
	if req.TransactionalID == nil {
		if isDenial(c.onCluster(ctx, authz.GetProducerID)) { // it is no secret, so the metadata need not answer
			resp.ErrorCode = codeClusterDenied
			return resp
		}
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails
		resp.ProducerID, resp.ProducerEpoch = int64(binary.BigEndian.Uint64(random[:])>>1), 0
		return resp
	}
	var p txnstate.Producer
	err := c.inSession(ctx, *req.TransactionalID, req.ProducerID, req.ProducerEpoch,
		func(ctx context.Context, from txnstate.Session) (err error) {
			p, err = c.front.core.Transactions.Init(ctx, from, millis(req.TransactionTimeoutMillis))
			return err
		})
	resp.ErrorCode = c.txnCode(err, req.Version >= 4)
	if err != nil {
		p = txnstate.NoProducer()
	}
	resp.ProducerID, resp.ProducerEpoch = p.ID, p.Epoch
	return resp
}

// AddPartitionsToTxn adds all partitions or none. It needs the permission to produce to them.
func handleAddPartitionsToTxn(ctx context.Context, c *client, req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	resp.Topics = make([]kmsg.AddPartitionsToTxnResponseTopic, len(req.Topics))
	byTopic := make([][]txnstate.Member, len(req.Topics))
	jobs.All(len(req.Topics), func(i int) { byTopic[i], resp.Topics[i] = partitionsToAdd(ctx, c, req.Topics[i]) })
	var members []txnstate.Member
	var code int16
	for i, some := range byTopic {
		members = append(members, some...)
		if len(some) < len(req.Topics[i].Partitions) {
			code = codeNotAttempted
		}
	}
	refusal := c.txnRefusal(ctx, req.TransactionalID)
	if refusal == 0 && code == 0 && len(members) > 0 {
		code = c.txnCode(c.inSession(ctx, req.TransactionalID, req.ProducerID, req.ProducerEpoch,
			func(ctx context.Context, from txnstate.Session) error {
				return c.front.core.Transactions.Extend(ctx, from, members)
			}), req.Version >= 2)
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			t.Partitions[i].ErrorCode = cmp.Or(refusal, t.Partitions[i].ErrorCode, code)
		}
	}
	return resp
}

func partitionsToAdd(
	ctx context.Context, c *client, asked kmsg.AddPartitionsToTxnRequestTopic,
) (members []txnstate.Member, answer kmsg.AddPartitionsToTxnResponseTopic) {
	ctx, cancel := context.WithTimeout(ctx, metadataPatience)
	defer cancel()
	t, topicErr := c.describe(ctx, asked.Topic, authz.Produce)
	answer.Topic = asked.Topic
	for _, index := range asked.Partitions {
		name, err := partitionName(t, index)
		code := codeOf(cmp.Or(topicErr, err))
		switch code {
		case 0:
			members = append(members, txnstate.Member{Participant: txnstate.Participant{Kind: txnstate.Partition, Topic: name.String()}})
		case codeNotLeader:
			code = codeCoordinatorLoading // the metadata does not answer
		}
		answer.Partitions = append(answer.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: index, ErrorCode: code})
	}
	return members, answer
}

func groupParticipant(groupID string) txnstate.Participant {
	return txnstate.Participant{Kind: txnstate.Group, Topic: coordinator.TopicOf(groupID), Name: groupID}
}

// AddOffsetsToTxn adds a group. That changes nothing in the group: TxnOffsetCommit checks whose it is.
func handleAddOffsetsToTxn(ctx context.Context, c *client, req *kmsg.AddOffsetsToTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrAddOffsetsToTxnResponse()
	if err := c.authorize(ctx, authz.Request{Need: authz.UseGroup, Name: req.Group}); err != nil {
		resp.ErrorCode = cmp.Or(c.txnRefusal(ctx, req.TransactionalID), c.groupCode(0, err))
		return resp
	}
	resp.ErrorCode = c.txnCode(c.inSession(ctx, req.TransactionalID, req.ProducerID, req.ProducerEpoch,
		func(ctx context.Context, from txnstate.Session) error {
			return c.front.core.Transactions.Extend(ctx, from, []txnstate.Member{{Participant: groupParticipant(req.Group)}})
		}), req.Version >= 2)
	return resp
}

// EndTxn is answered when the decision is stored. From version 5 on it raises the epoch, so that nothing which is delayed can
// reach the next transaction (KIP-890).
func handleEndTxn(ctx context.Context, c *client, req *kmsg.EndTxnRequest) kmsg.Response {
	var next txnstate.Producer
	err := c.inSession(ctx, req.TransactionalID, req.ProducerID, req.ProducerEpoch,
		func(ctx context.Context, from txnstate.Session) (err error) {
			next, err = c.front.core.Transactions.EndProducer(ctx, from, req.Commit, req.Version >= 5)
			return err
		})
	resp := kmsg.NewPtrEndTxnResponse()
	resp.ErrorCode = c.txnCode(err, req.Version >= 2)
	if err == nil {
		resp.ProducerID, resp.ProducerEpoch = next.ID, next.Epoch
	}
	return resp
}

// TxnOffsetCommit goes to the group's coordinator, which asks the transaction's. From version 5 on it adds the group itself.
func handleTxnOffsetCommit(ctx context.Context, c *client, req *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	plain := &kmsg.OffsetCommitRequest{
		Group: req.Group, Generation: req.Generation, MemberID: req.MemberID, InstanceID: req.InstanceID,
	}
	if req.Version >= 6 {
		plain.Version = commitByIDSince
	}
	for _, t := range req.Topics {
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata,
			})
		}
		plain.Topics = append(plain.Topics, topic)
	}
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range commitOffsets(ctx, c, plain, c.txnRefusal(ctx, req.TransactionalID), func(commit group.Commit) int16 {
		return commitInTransaction(ctx, c, req, commit)
	}).Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{
				Partition: p.Partition, ErrorCode: p.ErrorCode,
			})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func commitInTransaction(ctx context.Context, c *client, req *kmsg.TxnOffsetCommitRequest, commit group.Commit) int16 {
	s := c.front.core.Transactions
	who := s.Caller(c.identity)
	q := txn.Question{
		Producer: txn.Producer{Kafka: true, ID: req.ProducerID, Epoch: req.ProducerEpoch}, Add: req.Version >= 5, Role: who.Role,
	}
	var refusal int16
	code, err := c.front.groups.CommitIn(ctx, c.groupCaller(), commit, func(ctx context.Context) (t group.Transaction, _ error) {
		switch a, err := s.VerifyFor(ctx, groupParticipant(req.Group), q); {
		case err != nil: // the group's coordinator is the right one
			refusal = codeCoordinatorLoading
		case a.State == txn.Denied, a.State == txn.Open && !who.May(a.Role):
			refusal = codeTransactionalIDDenied
		case a.State == txn.Open:
			return group.Transaction{ProducerID: req.ProducerID, Epoch: req.ProducerEpoch, Serial: a.ID.Least, Deadline: a.Deadline}, nil
		case a.State == txn.Fenced, a.State == txn.Expired:
			refusal = codeInvalidProducerEpoch
		default:
			refusal = int16(group.InvalidTransactionState)
		}
		return t, txnstate.ErrNotOpen
	})
	if refusal != 0 {
		return refusal
	}
	return c.groupCode(code, err)
}

func (f *Frontend) endInGroup(ctx context.Context, groupID string, e txn.End) error {
	return f.groups.End(ctx, groupID, group.Transaction{ProducerID: e.Producer.ID, Serial: e.ID.Least}, e.Commit)
}

// abandoned implements coordinator.Env.Abandoned. A transaction that is decided and has the group still tells it.
func (f *Frontend) abandoned(ctx context.Context, groupID string, t group.Transaction) bool {
	id := txn.ID{Most: uint64(txnstate.Producer{ID: t.ProducerID}.Coordinator()), Least: t.Serial}
	a, err := f.core.Transactions.VerifyFor(ctx, groupParticipant(groupID), txn.Question{ID: id})
	return err == nil && a.State != txn.Open && a.State != txn.Committed
}
