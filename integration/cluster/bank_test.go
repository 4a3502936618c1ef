package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

const (
	bankAccounts = 4
	// bankTimeout ends the transactions that a teller has left open.
	bankTimeout = 3 * time.Second
	// bankPause between a teller's transfers leaves processor time to the other tests.
	bankPause = 5 * time.Millisecond
)

// bankFault is a mistake that the books must notice.
type bankFault string

const (
	readsUncommitted bankFault = "reads uncommitted"
	losesALeg        bankFault = "loses a leg"
	losesATransfer   bankFault = "loses a transfer"
	forgetsToAck     bankFault = "forgets to acknowledge"
)

// bank has tellers of both protocols, who move amounts between the same accounts, and auditors of both. Pulsar's tellers take an
// order from a subscription for each transfer, and acknowledge it in the transaction.
type bank struct {
	*books
	t      *testing.T
	name   string
	url    string
	seeds  []string
	broker *harness.Proc // for admin calls, while none is down
	fault  bankFault

	orders   orderRange // guarded by books.mu
	tellers  []string
	restarts map[string]int // by error
	working  sync.WaitGroup
	close    context.CancelFunc
	marker   *kgo.Client
}

func bankSettings(t *testing.T) (kafka string, sets []string) {
	kafka = testkit.Must[string](t)(harness.FreeAddr())
	return kafka, []string{
		"kafkaListeners=PLAINTEXT://" + kafka, "transactionCoordinatorEnabled=true", "brokerDeduplicationEnabled=true",
	}
}

// TestBank kills brokers and bookies, and moves topics and coordinators, under transactions of both protocols.
func TestBank(t *testing.T) {
	t.Parallel()
	ctx, c := testkit.Deadline(t, *testkit.BankFor+4*time.Minute), testkit.StartCluster(t, harness.Options{Bookies: 3})
	b := &bank{t: t, name: "bank"}
	for range 2 {
		seed, sets := bankSettings(t)
		p := testkit.Must[*harness.Proc](t)(c.NewBroker(sets...))
		c.Brokers, b.seeds = append(c.Brokers, p), append(b.seeds, seed)
		testkit.Restart(ctx, t, p)
	}
	testkit.AwaitBrokers(t, c)
	b.url, b.broker = "pulsar://"+strings.ReplaceAll(strings.Join(c.URLs, ","), "pulsar://", ""), c.Brokers[0]
	b.open(ctx)
	b.awaitCommits(ctx, 1)

	kill := func(find func(context.Context, string) (*harness.Proc, error)) {
		account := b.partition(b.account(rand.N(bankAccounts)))
		p, err := find(ctx, account)
		for ; err != nil && ctx.Err() == nil; p, err = find(ctx, account) { // it is between two owners or leaders
			testkit.Wait(ctx, 50*time.Millisecond)
		}
		testkit.AllSucceed(t, err)
		p.Kill()
		testkit.Wait(ctx, rand.N(min(*testkit.BankFor/10, 5*time.Second)+1))
		testkit.Restart(ctx, t, p)
		testkit.AwaitBrokers(t, c)
	}
	faults := []func(){
		func() {
			for _, namespace := range []string{"public/default", "pulsar/system"} { // a call that fails has moved less
				testkit.AdminCall(ctx, b.broker, "PUT", "namespaces/"+namespace+"/unload", "")
			}
		},
		func() { kill(c.OwnerOf) },
		func() { kill(c.LeaderOf) },
	}
	n := 0
	for end := time.Now().Add(*testkit.BankFor); n < len(faults) || time.Now().Before(end); n++ {
		began := time.Now()
		faults[n%len(faults)]()
		over := time.Now()
		b.awaitCommits(ctx, 5)
		t.Logf("fault %d took %v; all tellers commit again %v later", n, testkit.Round(over.Sub(began)),
			testkit.Round(time.Since(over)))
	}
	b.settle(ctx)
	if len(b.findings) > 0 {
		t.Error(strings.Join(b.findings, "\n"))
	}
	t.Logf("%d faults, %d audits, %d transfers of which %d are committed; commits that tellers were told of: %v",
		n, b.audits, len(b.transfers)-1, len(b.auditors[0].legs), b.commits)
}

// The control of TestBank.
func TestBankNoticesMistakes(t *testing.T) {
	t.Parallel()
	seed, sets := bankSettings(t)
	p, url := testkit.StartStandalone(t, append(sets, "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")...)
	var all sync.WaitGroup
	for fault, finding := range map[bankFault]string{
		readsUncommitted: "open or aborted", losesALeg: "the sum is wrong", losesATransfer: "misses transfer",
		forgetsToAck: "was carried out",
	} {
		all.Go(func() {
			t.Run(string(fault), func(t *testing.T) {
				b := &bank{t: t, name: strings.ReplaceAll(string(fault), " ", "-"), url: url, seeds: []string{seed}, broker: p, fault: fault}
				ctx := testkit.Deadline(t, 2*time.Minute)
				b.open(ctx)
				b.awaitCommits(ctx, 5)
				b.settle(ctx)
				if !slices.ContainsFunc(b.findings, func(f string) bool { return strings.Contains(f, finding) }) {
					t.Errorf("the findings are %q", b.findings)
				}
			})
		})
	}
	all.Wait()
}

func (b *bank) account(i int) string { return fmt.Sprint(b.name, "-account-", i) }

func (b *bank) accounts() (all []string) {
	for i := range bankAccounts {
		all = append(all, b.account(i))
	}
	return all
}

func (*bank) partition(topic string) string {
	return "persistent://public/default/" + topic + "-partition-0"
}

func (b *bank) kafkaClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(b.seeds...), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.FetchMaxWait(500*time.Millisecond))...)
}

func (b *bank) subscribeToOrders(client pulsar.Client) (pulsar.Consumer, error) {
	return client.Subscribe(pulsar.ConsumerOptions{
		Topic: b.partition(b.name + "-orders"), SubscriptionName: "tellers", Type: pulsar.Shared, ReceiverQueueSize: 10,
		SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
	})
}

// open creates the topics, and sets tellers and auditors to work.
func (b *bank) open(ctx context.Context) {
	t := b.t
	for _, topic := range append(b.accounts(), b.name+"-orders") {
		testkit.MustAdmin(t, b.broker, "PUT", "persistent/public/default/"+topic+"/partitions", "1")
	}
	b.books = newBooks()
	b.connect(ctx)
	b.startTellers(ctx)
}

func (b *bank) connect(ctx context.Context) {
	b.marker = testkit.Must[*kgo.Client](b.t)(b.kafkaClient(kgo.UnknownTopicRetries(-1)))
	b.t.Cleanup(b.marker.Close)
	b.startAuditors(ctx, "")
}

func (b *bank) startTellers(ctx context.Context) {
	t := b.t
	b.restarts = map[string]int{}
	var open context.Context
	open, b.close = context.WithCancel(ctx)
	t.Cleanup(func() {
		b.close()
		b.working.Wait()
		t.Logf("tellers have started again after: %v", b.restarts)
	})
	for i := range 4 {
		name, session := fmt.Sprint(b.name, "-pulsar-", i), b.pulsarSession
		if i >= 2 {
			name, session = fmt.Sprint(b.name, "-kafka-", i), b.kafkaSession
		}
		b.tellers = append(b.tellers, name)
		b.working.Go(func() {
			for open.Err() == nil { // as an application that is started again after every error
				if err := session(ctx, open, name); err != nil && open.Err() == nil {
					b.locked(func() { b.restarts[err.Error()]++ })
					testkit.Wait(open, 100*time.Millisecond)
				}
			}
		})
	}
	b.working.Go(func() { b.sendOrders(ctx, open) })
	b.working.Go(func() {
		for ; open.Err() == nil; testkit.Wait(open, 100*time.Millisecond) {
			b.auditOnce(ctx)
		}
	})
}

// sendOrders keeps ahead of the tellers. Each order is an entry of its own, which is what the Go client acknowledges.
func (b *bank) sendOrders(ctx, open context.Context) {
	for b.await(open, func() bool { return b.orders.next < b.ordersTaken+50 }) {
		number := b.orders.next
		err := b.marker.ProduceSync(ctx, &kgo.Record{Topic: b.name + "-orders", Value: fmt.Append(nil, number)}).FirstErr()
		if err != nil {
			b.t.Errorf("order %d: %v", number, err)
			return
		}
		b.locked(func() { b.orders.stored, b.orders.next = number+1, number+1 })
	}
}

func (b *bank) auditOnce(ctx context.Context) {
	err := b.audit(ctx, func(mark leg) error {
		var records []*kgo.Record
		for _, topic := range b.accounts() {
			records = append(records, &kgo.Record{Topic: topic, Value: mark.encode()})
		}
		return b.marker.ProduceSync(ctx, records...).FirstErr()
	})
	if err != nil {
		b.t.Error(err)
	}
}

// startAuditors has one of each protocol read all accounts from their beginning.
func (b *bank) startAuditors(ctx context.Context, prefix string) {
	t, client, level := b.t, testkit.NewClient(b.t, b.url), kgo.ReadCommitted()
	if b.fault == readsUncommitted {
		level = kgo.ReadUncommitted()
	}
	ofPulsar, ofKafka := b.newAuditor(prefix+"Pulsar's reader"), b.newAuditor(prefix+"Kafka's consumer")
	for _, topic := range b.accounts() {
		reader := testkit.Must[pulsar.Reader](t)(client.CreateReader(pulsar.ReaderOptions{
			Topic: b.partition(topic), StartMessageID: pulsar.EarliestMessageID(),
		}))
		t.Cleanup(reader.Close)
		go func() {
			for m, err := reader.Next(ctx); err == nil; m, err = reader.Next(ctx) {
				b.see(ofPulsar, fmt.Sprint(topic, " ", m.ID(), " ", m.ID().BatchIdx()), m.Payload())
			}
		}()
	}
	consumer := testkit.Must[*kgo.Client](t)(b.kafkaClient(kgo.ConsumeTopics(b.accounts()...), kgo.FetchIsolationLevel(level)))
	t.Cleanup(consumer.Close)
	go func() {
		for f := consumer.PollFetches(ctx); ctx.Err() == nil && !f.IsClientClosed(); f = consumer.PollFetches(ctx) {
			f.EachRecord(func(r *kgo.Record) { b.see(ofKafka, fmt.Sprint(r.Topic, " ", r.Offset), r.Value) })
		}
	}()
}

// tellersTransaction is a transaction of either protocol.
type tellersTransaction struct {
	order         string
	send          func(account int, message []byte) error
	commit, abort func() error
}

var errAbandoned = errors.New("it has left a transaction open on purpose")

// makeTransfer commits three of four transfers. It abandons a few of the others.
func (b *bank) makeTransfer(teller string, tx tellersTransaction) error {
	number, amount, from := b.begin(teller, tx.order), 1+rand.N(1000), rand.N(bankAccounts)
	legs := []leg{{number, -amount}, {number, amount}}
	switch b.fault {
	case losesALeg:
		legs = legs[:1]
	case losesATransfer:
		legs = nil
	}
	for i, l := range legs {
		if err := tx.send((from+i)%bankAccounts, l.encode()); err != nil {
			return errors.Join(err, tx.abort())
		}
	}
	switch {
	case number%1999 == 40 && b.fault == "":
		return errAbandoned
	case number%4 == 0:
		return tx.abort()
	}
	return b.commit(number, tx.commit)
}

func (b *bank) pulsarSession(ctx, open context.Context, teller string) error {
	client, err := pulsar.NewClient(pulsar.ClientOptions{
		URL: b.url, EnableTransaction: true, OperationTimeout: bankTimeout, Logger: plog.DefaultNopLogger(),
	})
	if err != nil {
		return err
	}
	defer client.Close()
	orders, err := b.subscribeToOrders(client)
	producers := make([]pulsar.Producer, bankAccounts)
	for i := 0; i < bankAccounts && err == nil; i++ {
		producers[i], err = client.CreateProducer(pulsar.ProducerOptions{
			Topic: b.partition(b.account(i)), DisableBatching: true, SendTimeout: bankTimeout,
		})
	}
	for ; err == nil && open.Err() == nil; testkit.Wait(open, bankPause) {
		var order pulsar.Message
		if order, err = orders.Receive(open); err == nil {
			err = b.carryOut(ctx, teller, client, producers, orders, order)
		}
	}
	return err
}

func (b *bank) carryOut(
	ctx context.Context, teller string, client pulsar.Client, producers []pulsar.Producer, orders pulsar.Consumer,
	order pulsar.Message,
) error {
	ctx, cancel := context.WithTimeout(ctx, 2*bankTimeout)
	defer cancel()
	tx, err := client.NewTransaction(bankTimeout)
	if err == nil && b.fault != forgetsToAck {
		err = orders.AckWithTxn(order, tx)
	}
	if err != nil {
		return err
	}
	return b.makeTransfer(teller, tellersTransaction{
		order: string(order.Payload()), commit: func() error { return tx.Commit(ctx) }, abort: func() error { return tx.Abort(ctx) },
		send: func(account int, message []byte) error {
			_, err := producers[account].Send(ctx, &pulsar.ProducerMessage{Payload: message, Transaction: tx})
			return err
		},
	})
}

func (b *bank) kafkaSession(ctx, open context.Context, teller string) error {
	client, err := b.kafkaClient(kgo.TransactionalID(teller), kgo.TransactionTimeout(bankTimeout))
	if err != nil {
		return err
	}
	defer client.Close()
	for ; err == nil && open.Err() == nil; testkit.Wait(open, bankPause) {
		if err = client.BeginTransaction(); err == nil {
			err = b.makeTransfer(teller, tellersTransaction{
				commit: func() error { return client.EndTransaction(ctx, kgo.TryCommit) },
				abort:  func() error { return client.EndTransaction(ctx, kgo.TryAbort) },
				send: func(account int, message []byte) error {
					return client.ProduceSync(ctx, &kgo.Record{Topic: b.account(account), Value: message}).FirstErr()
				},
			})
		}
	}
	return err
}

// awaitCommits waits until each teller has made so many more.
func (b *bank) awaitCommits(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	var before map[string]int
	b.locked(func() { before = maps.Clone(b.commits) })
	for _, teller := range b.tellers {
		if !b.await(ctx, func() bool { return b.commits[teller] >= before[teller]+n }) {
			b.t.Fatalf("%s commits no more", teller)
		}
	}
}

// settle stops the tellers, and waits until no transaction is open. Then new auditors read everything once more, and the orders
// are counted.
func (b *bank) settle(ctx context.Context) {
	b.close()
	b.working.Wait()
	for open := b.openTransactions(ctx); open != "[]"; open = b.openTransactions(ctx) {
		testkit.Wait(ctx, 50*time.Millisecond)
		if ctx.Err() != nil {
			b.t.Fatalf("transactions stay open: %s", open)
		}
	}
	b.startAuditors(ctx, "a late ")
	b.auditOnce(ctx)
	b.auditOnce(ctx) // of what the first has brought to light

	last := fmt.Sprint("last after audit ", b.audits)
	testkit.AllSucceed(b.t, b.marker.ProduceSync(ctx, &kgo.Record{Topic: b.name + "-orders", Value: []byte(last)}).FirstErr())
	orders, waiting := testkit.Must[pulsar.Consumer](b.t)(b.subscribeToOrders(testkit.NewClient(b.t, b.url))), map[string]bool{}
	for !waiting[last] {
		m := testkit.Must[pulsar.Message](b.t)(orders.Receive(ctx))
		waiting[string(m.Payload())] = true
		testkit.AllSucceed(b.t, orders.Ack(m))
	}
	b.checkOrders(b.orders, waiting)
}

// openTransactions lists those that hold back an account or an order, as the topics see it.
func (b *bank) openTransactions(ctx context.Context) string {
	open := []string{}
	for _, topic := range b.accounts() {
		var stats struct{ OngoingTxnCount int }
		status, body := testkit.AdminCall(ctx, b.broker, "GET", "persistent/public/default/"+topic+"-partition-0/stats", "")
		if status != 200 || json.Unmarshal([]byte(body), &stats) != nil || stats.OngoingTxnCount > 0 {
			open = append(open, body)
		}
	}
	path := "/admin/v3/transactions/pendingAckStats/public/default/" + b.name + "-orders-partition-0/tellers"
	var acks struct{ OngoingTxnSize *int }
	if _, body := testkit.Ask(ctx, b.t, "GET", b.broker.HTTP, path); json.Unmarshal([]byte(body), &acks) != nil ||
		acks.OngoingTxnSize == nil || *acks.OngoingTxnSize > 0 {
		open = append(open, body)
	}
	return fmt.Sprint(open)
}
