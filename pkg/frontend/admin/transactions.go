package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

const (
	pathTransactions = "/admin/v3/transactions"
	pathTxnID        = "/{mostSigBits}/{leastSigBits}"
	queryCoordinator = "coordinatorId"
	// maxListed is how many transactions the list of all shows, the oldest ones.
	maxListed = 1000
)

type transactionsAPI struct {
	on      *adapter
	owners  *forwarder
	guard   *guard
	service *txncoordinator.Service // nil: transactions are off
	topics  TopicTransactions
}

func (a *transactionsAPI) transactionRoutes() []route {
	return append([]route{
		{
			"GET", pathAdmin + "/persistent/pulsar/system/transaction_coordinator_assign/partitions", anybody,
			"the number of coordinators", a.on.broker(a.serveCount),
		},
		{"GET", pathTransactions + "/coordinators", superuser, "the broker of each", a.enabled(a.serveCoordinators)},
		{
			"GET", pathTransactions + "/coordinatorStats", superuser, "the figures of one (`coordinatorId`) or of all",
			a.enabled(a.serveCoordinatorStats),
		},
		{
			"GET", pathTransactions + "/transactionMetadata" + pathTxnID, anybody, "a transaction of either protocol. Roles other than " +
				"its own see its status, and the topics that they may look up", a.atCoordinator(a.serveMetadata),
		},
		{
			"GET", pathTransactions + "/slowTransactions/{milliseconds}", superuser,
			"those that are older, of one coordinator (`coordinatorId`) or of all", a.enabled(a.serveSlow),
		},
		{
			"POST", pathTransactions + "/abortTransaction" + pathTxnID, superuser, "abort a transaction; a Kafka producer is fenced",
			a.atCoordinator(a.abort),
		},
		{
			"GET", pathOwn + "/transactions", superuser, "the 1,000 oldest that are open or ending (not in Pulsar)",
			a.enabled(a.serveList),
		},
		{
			"POST", txncoordinator.CallsPath, superuser, "how brokers verify and end transactions (not in Pulsar)",
			a.enabled(a.service.ServeCalls),
		},
	}, a.participantRoutes()...)
}

func (a *transactionsAPI) enabled(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
		if a.service == nil {
			return txncoordinator.ErrDisabled
		}
		return serve(w, r)
	})
}

func txnIDOf(r *http.Request) (id txn.ID, _ error) {
	most, err := coordinatorNumber(r.PathValue("mostSigBits"))
	if err != nil {
		return id, err
	}
	least, err := strconv.ParseUint(r.PathValue("leastSigBits"), 10, 64)
	if err != nil {
		return id, fmt.Errorf("%w: a transaction's id is two numbers", errBadValue)
	}
	return txn.ID{Most: uint64(most), Least: least}, nil
}

func coordinatorNumber(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n >= txnstate.Coordinators {
		return 0, txncoordinator.ErrNoCoordinator
	}
	return n, nil
}

// atCoordinator serves a request about a transaction on the broker of its coordinator. Other brokers redirect.
func (a *transactionsAPI) atCoordinator(serve func(txn.ID, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return a.enabled(func(w http.ResponseWriter, r *http.Request) error {
		id, err := txnIDOf(r)
		if err != nil {
			return err
		}
		return a.serveOrRedirect(w, r, int(id.Most), func() error { return serve(id, w, r) })
	})
}

func (a *transactionsAPI) serveOrRedirect(w http.ResponseWriter, r *http.Request, coordinator int, local func() error) error {
	switch at, err := a.service.Locate(r.Context(), coordinator, authoritative(r)); {
	case err != nil:
		return err
	case !at.Here:
		return a.owners.redirect(w, r, at)
	}
	return local()
}

// perCoordinator is a question that each coordinator answers for itself.
type perCoordinator[T any] struct {
	path  string
	local func(ctx context.Context, coordinator uint64) (T, error)
}

// serve answers for the coordinator that the request names, or else calls whole with the answers of all that have been used.
func (q perCoordinator[T]) serve(a *transactionsAPI, w http.ResponseWriter, r *http.Request, whole func(map[int]T) any) error {
	if !r.URL.Query().Has(queryCoordinator) {
		all, err := q.gather(r.Context(), a)
		return reply(w, whole(all), err)
	}
	n, err := coordinatorNumber(r.URL.Query().Get(queryCoordinator))
	if err != nil {
		return err
	}
	return a.serveOrRedirect(w, r, n, func() error {
		v, err := q.local(r.Context(), uint64(n))
		return reply(w, v, err)
	})
}

func (q perCoordinator[T]) gather(ctx context.Context, a *transactionsAPI) (map[int]T, error) {
	used, err := a.service.Used(ctx)
	if err != nil {
		return nil, err
	}
	each := make([]T, len(used))
	err = jobs.Each(len(used), func(i int) error {
		at, err := a.service.Locate(ctx, used[i], false)
		if err != nil {
			return err
		}
		if at.Here {
			each[i], err = q.local(ctx, uint64(used[i]))
			return err
		}
		webURL, err := a.owners.peerURL(at)
		if err != nil {
			return err
		}
		query := url.Values{queryCoordinator: {strconv.Itoa(used[i])}, queryAuthoritative: {strconv.FormatBool(!at.Owned)}}
		return peerCall{method: http.MethodGet, answer: &each[i]}.send(ctx, a.owners.client, webURL+q.path+"?"+query.Encode())
	})
	all := map[int]T{}
	for i, n := range used {
		all[n] = each[i]
	}
	return all, err
}

func (a *transactionsAPI) serveCount(w http.ResponseWriter, r *http.Request) error {
	if a.service == nil { // after 404 a client gives up at once
		return fmt.Errorf("%w: %w", catalog.ErrNoSuchTopic, txncoordinator.ErrDisabled)
	}
	n, err := a.service.Count(r.Context())
	return reply(w, partitionsAnswer{Partitions: n}, err)
}

func (a *transactionsAPI) serveCoordinators(w http.ResponseWriter, r *http.Request) error {
	all := make([]struct {
		ID  int    `json:"id"`
		URL string `json:"brokerServiceUrl"`
	}, txnstate.Coordinators)
	err := jobs.Each(len(all), func(i int) error {
		at, err := a.service.Locate(r.Context(), i, false)
		all[i].ID, all[i].URL = i, at.Service().Any()
		return err
	})
	return reply(w, all, err)
}

// coordinatorStats is Pulsar's TransactionCoordinatorStats.
type coordinatorStats struct {
	State        string `json:"state"`
	LeastSigBits uint64 `json:"leastSigBits"`
	LowWaterMark uint64 `json:"lowWaterMark"`
	Ongoing      int    `json:"ongoingTxnSize"`
}

func (a *transactionsAPI) serveCoordinatorStats(w http.ResponseWriter, r *http.Request) error {
	return perCoordinator[coordinatorStats]{r.Pattern, func(ctx context.Context, n uint64) (coordinatorStats, error) {
		st, err := a.service.Stats(ctx, n)
		return coordinatorStats{"Ready", st.Serial, st.LowWaterMark, st.Open + st.Ending}, err
	}}.serve(a, w, r, func(used map[int]coordinatorStats) any {
		all := map[int]coordinatorStats{}
		for n := range txnstate.Coordinators {
			all[n] = cmp.Or(used[n], coordinatorStats{State: "Ready"})
		}
		return all
	})
}

// transactionMetadata is Pulsar's TransactionMetadata, whose timeoutAt is the length of the timeout. The fields after owner are
// ours.
type transactionMetadata struct {
	ID       string                                  `json:"txnId"`
	Status   string                                  `json:"status"`
	Opened   int64                                   `json:"openTimestamp"`
	Timeout  int64                                   `json:"timeoutAt"`
	Produced map[string]inBufferStats                `json:"producedPartitions"`
	Acked    map[string]map[string]inPendingAckStats `json:"ackedPartitions"`
	Owner    string                                  `json:"owner,omitempty"`

	Coordinator     uint64   `json:"coordinator"`
	Sequence        uint64   `json:"sequence"`
	EndedBy         string   `json:"endedBy,omitempty"`
	TransactionalID string   `json:"transactionalId,omitempty"`
	Groups          []string `json:"groups,omitempty"`
}

func metadataOf(coordinator uint64, t *txnstate.Transaction) transactionMetadata {
	m := transactionMetadata{
		ID: txn.ID{Most: coordinator, Least: t.Serial}.String(), Status: t.Status.String(), Owner: t.Owner,
		Produced: map[string]inBufferStats{}, Acked: map[string]map[string]inPendingAckStats{},
		Coordinator: coordinator, Sequence: t.Serial, TransactionalID: t.TransactionalID,
	}
	if !t.Opened.IsZero() {
		m.Opened, m.Timeout = t.Opened.UnixMilli(), t.Deadline.Sub(t.Opened).Milliseconds()
	}
	if t.Status != txnstate.Open {
		m.EndedBy = t.Cause.String()
	}
	for _, p := range t.Members {
		switch name := cmp.Or(p.Alias, p.Topic); p.Kind {
		case txnstate.Partition:
			m.Produced[name] = inBufferStats{Aborted: t.Status == txnstate.Aborting}
		case txnstate.Subscription:
			if m.Acked[name] == nil {
				m.Acked[name] = map[string]inPendingAckStats{}
			}
			m.Acked[name][p.Name] = inPendingAckStats{}
		case txnstate.Group:
			m.Groups = append(m.Groups, p.Name)
		}
	}
	return m
}

func (a *transactionsAPI) serveMetadata(id txn.ID, w http.ResponseWriter, r *http.Request) error {
	t, err := a.service.Describe(r.Context(), id)
	if err != nil {
		return fmt.Errorf("%s: %w", id, err)
	}
	if !a.service.Caller(auth.FromContext(r.Context())).May(t.Owner) {
		t.Owner, t.TransactionalID, t.Members = "", "", a.visible(r, t.Members)
	}
	m := metadataOf(id.Most, &t)
	a.addPositions(r.Context(), id, t.Members, &m)
	return reply(w, m, nil)
}

// visible returns the participants that a caller could learn of from the stats of topics.
func (a *transactionsAPI) visible(r *http.Request, members []txnstate.Member) (some []txnstate.Member) {
	for _, m := range members {
		name, err := naming.ParseTopicName(m.Topic)
		if err == nil && m.Kind != txnstate.Group && a.guard.authorize(r, authz.OnTopic(authz.Lookup, name, "")) == nil {
			some = append(some, m)
		}
	}
	return some
}

func (a *transactionsAPI) slow(age time.Duration) perCoordinator[map[string]transactionMetadata] {
	path := fmt.Sprintf("%s/slowTransactions/%d", pathTransactions, age.Milliseconds())
	return perCoordinator[map[string]transactionMetadata]{path,
		func(ctx context.Context, n uint64) (map[string]transactionMetadata, error) {
			all, err := a.service.Unfinished(ctx, n)
			slow := map[string]transactionMetadata{}
			for i := range all {
				if time.Since(all[i].Opened) >= age || age == 0 {
					m := metadataOf(n, &all[i])
					slow[m.ID] = m
				}
			}
			return slow, err
		}}
}

func (a *transactionsAPI) serveSlow(w http.ResponseWriter, r *http.Request) error {
	ms, err := strconv.ParseUint(r.PathValue("milliseconds"), 10, 43)
	if err != nil {
		return fmt.Errorf("%w: the age must be a number of milliseconds", errBadValue)
	}
	return a.slow(time.Duration(ms)*time.Millisecond).serve(a, w, r, func(each map[int]map[string]transactionMetadata) any {
		all := map[string]transactionMetadata{}
		for _, some := range each {
			maps.Copy(all, some)
		}
		return all
	})
}

func (a *transactionsAPI) serveList(w http.ResponseWriter, r *http.Request) error {
	each, err := a.slow(0).gather(r.Context(), a)
	all := []transactionMetadata{}
	for _, some := range each {
		all = slices.AppendSeq(all, maps.Values(some))
	}
	slices.SortFunc(all, func(a, b transactionMetadata) int {
		return cmp.Or(cmp.Compare(a.Opened, b.Opened), cmp.Compare(a.ID, b.ID))
	})
	return reply(w, struct {
		Now          int64                 `json:"now"`
		Total        int                   `json:"total"`
		Transactions []transactionMetadata `json:"transactions"`
	}{time.Now().UnixMilli(), len(all), all[:min(len(all), maxListed)]}, err)
}

func (a *transactionsAPI) abort(id txn.ID, w http.ResponseWriter, r *http.Request) error {
	if err := a.service.Abort(r.Context(), id); err != nil {
		return fmt.Errorf("%s: %w", id, err)
	}
	return replyNoContent(w, nil)
}
