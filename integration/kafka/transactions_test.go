package kafka

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// openTransaction writes a transactional id to each partition of the topic t, and sends an offset for the group of that name.
func (s *groupSite) openTransaction(id string) *kgo.Client {
	s.t.Helper()
	p := s.client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.RetryTimeout(time.Minute),
		kgo.RequestRetries(1000), dialingAny(s.seeds))
	testkit.AllSucceed(s.t, p.BeginTransaction())
	var records []*kgo.Record
	for i := range int32(groupPartitions) {
		records = append(records, &kgo.Record{Topic: "t", Partition: i, Value: []byte(id)})
	}
	testkit.AllSucceed(s.t, p.ProduceSync(s.ctx(), records...).FirstErr())
	producer, epoch, err := p.ProducerID(s.ctx())
	testkit.AllSucceed(s.t, err)
	commit := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: id, Group: id, ProducerID: producer, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}}},
	}
	resp := testkit.Must[*kmsg.TxnOffsetCommitResponse](s.t)(commit.RequestWith(s.ctx(), p))
	testkit.AllSucceed(s.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
	return p
}

type listedTransaction struct {
	TransactionalID       string
	Coordinator, Sequence int
	Groups                []string
	ProducedPartitions    map[string]struct{ StartPosition string }
}

func askJSON[T any](s *groupSite, broker *harness.Proc, path string) (answer T) {
	s.t.Helper()
	status, body := testkit.Ask(s.ctx(), s.t, "GET", broker.HTTP, path)
	if status != http.StatusOK || json.Unmarshal([]byte(body), &answer) != nil {
		s.t.Fatal(path, status, body)
	}
	return answer
}

func (s *groupSite) transactions(broker *harness.Proc) []listedTransaction {
	return askJSON[struct{ Transactions []listedTransaction }](s, broker, "/admin/geminga/v1/transactions").Transactions
}

func TestTransactionsOutliveTheirCoordinator(t *testing.T) {
	t.Parallel()
	s := clusterForGroups(t, 2, "transactionCoordinatorEnabled=true")
	s.createTopic("t")
	committed, aborted := s.openTransaction("committed"), s.openTransaction("aborted")

	open := s.transactions(s.brokers[0])
	if len(open) != 2 || open[1].TransactionalID != "aborted" || !slices.Equal(open[1].Groups, []string{"aborted"}) {
		t.Fatal(open)
	}
	path := fmt.Sprintf("/%d/%d", open[1].Coordinator, open[1].Sequence)
	shown := askJSON[listedTransaction](s, s.brokers[1], "/admin/v3/transactions/transactionMetadata"+path)
	for i := range groupPartitions {
		at := shown.ProducedPartitions[fmt.Sprint("persistent://public/default/t-partition-", i)].StartPosition
		if !strings.HasSuffix(at, ":1") {
			t.Errorf("it begins at %q in partition %d", at, i)
		}
	}
	if n := testkit.MetricSum(t, s.brokers[0], "geminga_transaction_open") + testkit.MetricSum(t, s.brokers[1],
		"geminga_transaction_open"); n != 2 {
		t.Errorf("the metrics have %v open transactions", n)
	}

	found := s.admin().FindTxnCoordinators(s.ctx(), "committed")["committed"]
	testkit.AllSucceed(t, found.Err)
	dead := slices.Index(s.seeds, fmt.Sprint(found.Host, ":", found.Port))
	s.brokers[dead].Kill()
	left := s.brokers[1-dead]
	s.seeds = []string{s.seeds[1-dead]}
	testkit.AllSucceed(t, committed.EndTransaction(s.ctx(), kgo.TryCommit))
	status, body := testkit.Ask(s.ctx(), t, "POST", left.HTTP, "/admin/v3/transactions/abortTransaction"+path)
	if status != http.StatusNoContent {
		t.Fatal(status, body)
	}
	if err := aborted.EndTransaction(s.ctx(), kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("a commit after an administrator's abort: %v", err)
	}
	testkit.AwaitTrue(t, "the ends", func() bool { return len(s.transactions(left)) == 0 })
	if s.committed("committed") != 1 || s.committed("aborted") != 0 {
		t.Error("the groups have the wrong offsets")
	}
	listed := testkit.Must[kadm.ListedTransactions](t)(s.admin().ListTransactions(s.ctx(), nil, []string{"CompleteAbort"}))
	if !slices.Equal(listed.TransactionalIDs(), []string{"aborted"}) {
		t.Error(listed)
	}

	s.fill("t", 1)
	reader, read := s.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), map[int32][]string{}
	for ctx, n := s.ctx(), 0; n < 2*groupPartitions; {
		fetches := reader.PollFetches(ctx)
		testkit.AllSucceed(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { read[r.Partition], n = append(read[r.Partition], string(r.Value)), n+1 })
	}
	for partition, values := range read {
		if !slices.Equal(values, []string{"committed", fmt.Sprint(partition)}) {
			t.Errorf("partition %d has %q", partition, values)
		}
	}
}
