package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

// TopicTransactions is a part of serving.Registry.
type TopicTransactions interface {
	TransactionStats(ctx context.Context, name naming.TopicName) (*topic.TransactionStats, error)
}

func (a *transactionsAPI) participantRoutes() []route {
	const name, subscription = "/{tenant}/{namespace}/{topic}", "/{subscription}"
	return []route{
		{
			"GET", pathTransactions + "/transactionBufferStats" + name, mayLookUp,
			"how far a topic may be read, and its open transactions", a.ofTopic(bufferStats),
		},
		{
			"GET", pathTransactions + "/transactionInBufferStats" + name + pathTxnID, mayLookUp, "where a transaction begins in a topic",
			a.ofTopic(a.inBuffer),
		},
		{
			"GET", pathTransactions + "/pendingAckStats" + name + subscription, mayConsume, "the open transactions of a subscription",
			a.ofTopic(pendingAckStats),
		},
		{
			"GET", pathTransactions + "/transactionInPendingAckStats" + name + subscription + pathTxnID, mayConsume,
			"a transaction's cumulative acknowledgement", a.ofTopic(inPendingAck),
		},
		{
			"GET", pathTransactions + "/positionStatsInPendingAck" + name + subscription + "/{ledger}/{entry}", mayConsume,
			"whether an acknowledgement of an entry is pending", a.ofTopic(positionInPendingAck),
		},
	}
}

func (a *transactionsAPI) ofTopic(show func(*topic.TransactionStats, *http.Request) (any, error)) http.HandlerFunc {
	return a.on.partition(func(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
		if a.service == nil {
			return txncoordinator.ErrDisabled
		}
		st, err := a.topics.TransactionStats(r.Context(), name)
		if err != nil {
			return err
		}
		v, err := show(st, r)
		return reply(w, v, err)
	})
}

func positionText(p ledger.Position) string { return fmt.Sprintf("%d:%d", p.Ledger, p.Entry) }

func bufferStats(st *topic.TransactionStats, _ *http.Request) (any, error) {
	return map[string]any{
		"state": "Ready", "maxReadPosition": positionText(st.MaxReadPosition), "ongoingTxnSize": len(st.Open),
		"totalAbortedTransactions": st.Aborted,
	}, nil
}

// inBufferStats is Pulsar's TransactionInBufferStats.
type inBufferStats struct {
	Start   string `json:"startPosition,omitempty"`
	Aborted bool   `json:"aborted"`
}

func startOf(st *topic.TransactionStats, id txn.ID) string {
	for i := range st.Open {
		if st.Open[i].ID == id {
			return positionText(st.Open[i].First)
		}
	}
	return ""
}

func (a *transactionsAPI) inBuffer(st *topic.TransactionStats, r *http.Request) (any, error) {
	id, err := txnIDOf(r)
	if start := startOf(st, id); err != nil || start != "" {
		return inBufferStats{Start: start}, err
	}
	answer, err := a.service.VerifyFor(r.Context(), txnstate.Participant{}, txn.Question{ID: id})
	return inBufferStats{Aborted: answer.State == txn.Aborted || answer.State == txn.Expired}, err
}

func pendingOf(st *topic.TransactionStats, r *http.Request) ([]subscription.PendingAcks, error) {
	pending, ok := st.PendingAcks[subscriptionOf(r)]
	if !ok {
		return nil, fmt.Errorf("%s: %w", subscriptionOf(r), refusal.ErrNoSubscription)
	}
	return pending, nil
}

func pendingAckStats(st *topic.TransactionStats, r *http.Request) (any, error) {
	pending, err := pendingOf(st, r)
	return map[string]any{"state": "Ready", "ongoingTxnSize": len(pending)}, err
}

// inPendingAckStats is Pulsar's TransactionInPendingAckStats.
type inPendingAckStats struct {
	Cumulative string `json:"cumulativeAckPosition,omitempty"`
}

func cumulativeOf(pending []subscription.PendingAcks, id txn.ID) inPendingAckStats {
	for i := range pending {
		if p := &pending[i]; p.ID == id && p.Cumulative != nil {
			return inPendingAckStats{positionText(*p.Cumulative)}
		}
	}
	return inPendingAckStats{}
}

func inPendingAck(st *topic.TransactionStats, r *http.Request) (any, error) {
	pending, err := pendingOf(st, r)
	id, badID := txnIDOf(r)
	return cumulativeOf(pending, id), cmp.Or(err, badID)
}

func positionInPendingAck(st *topic.TransactionStats, r *http.Request) (any, error) {
	pending, err := pendingOf(st, r)
	var at ledger.Position
	if _, bad := fmt.Sscanf(r.PathValue("ledger")+":"+r.PathValue("entry")+"\n", "%d:%d\n", &at.Ledger, &at.Entry); bad != nil {
		return nil, errBadEntry
	}
	state := "NotInPendingAck"
	for i := range pending {
		if p := &pending[i]; slices.Contains(p.Positions, at) || p.Cumulative != nil && *p.Cumulative == at {
			state = "PendingAck"
		}
	}
	return map[string]string{"state": state}, err
}

// addPositions asks the participants of a transaction. One that does not answer in time is shown without, since that may be why
// the operator looks.
func (a *transactionsAPI) addPositions(ctx context.Context, id txn.ID, members []txnstate.Member, to *transactionMetadata) {
	ctx, cancel := context.WithTimeout(ctx, a.owners.checkTimeout)
	defer cancel()
	found := make([]positions, len(members))
	_ = jobs.Each(len(members), func(i int) error { return a.findPositions(ctx, id, members[i].Participant, &found[i]) })
	for i, p := range members {
		switch name := cmp.Or(p.Alias, p.Topic); p.Kind {
		case txnstate.Partition:
			to.Produced[name] = inBufferStats{found[i].Start, to.Produced[name].Aborted}
		case txnstate.Subscription:
			to.Acked[name][p.Name] = found[i].inPendingAckStats
		case txnstate.Group:
		}
	}
}

type positions struct {
	inBufferStats
	inPendingAckStats
}

func (a *transactionsAPI) findPositions(ctx context.Context, id txn.ID, p txnstate.Participant, found *positions) error {
	name, err := naming.ParseTopicName(p.Topic)
	if err != nil || p.Kind == txnstate.Group || !name.IsPersistent() {
		return err
	}
	at, err := a.owners.lookups.Locate(ctx, name, false)
	if err != nil {
		return err
	}
	if at.Here {
		st, err := a.topics.TransactionStats(ctx, name)
		if err == nil {
			found.Start, found.inPendingAckStats = startOf(st, id), cumulativeOf(st.PendingAcks[p.Name], id)
		}
		return err
	}
	webURL, err := a.owners.peerURL(at)
	if err != nil {
		return err
	}
	path := strings.TrimPrefix(topicPath(name), pathAdmin+"/"+naming.Persistent)
	if p.Kind == txnstate.Partition {
		path = "/transactionInBufferStats" + path
	} else {
		path = "/transactionInPendingAckStats" + path + strings.TrimPrefix(subscriptionPath(p.Name), "/subscription")
	}
	target := fmt.Sprintf("%s%s%s/%d/%d?%s=%t", webURL, pathTransactions, path, id.Most, id.Least, queryAuthoritative, !at.Owned)
	return peerCall{method: http.MethodGet, answer: found}.send(ctx, a.owners.client, target)
}
