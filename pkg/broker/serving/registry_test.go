package serving_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// All topics together take longer to open, and to close, than one may.
func TestManyTopicsOpenAndCloseInTurn(t *testing.T) {
	const topics = 1000
	bubble.Test(t, func(t *testing.T) {
		cluster := bookietest.New(bookietest.Options{})
		t.Cleanup(cluster.Close)
		s := brokertest.StartOn(t, cluster, brokertest.InBubble, func(o *brokertest.Options) {
			o.Store = slowCommits{o.Store, &bubble.Bottleneck{Each: 10 * time.Millisecond}}
			o.DefaultNumberOfNamespaceBundles, o.Ledger.OpenTimeout = 2, 8*time.Second
		})
		p := brokertest.Pipe(t, s)
		p.Handshake()
		for i := range 20 { // takes both bundles
			p.Lookup(brokertest.Name(i))
		}
		opened := make(chan error, topics)
		for i := range topics {
			n, _ := naming.ParseTopicName(brokertest.Name(i))
			s.Topics.Get(n, true, func(_ *serving.Loaded, err error) { opened <- err })
		}
		for range topics {
			if err := <-opened; err != nil {
				t.Fatal(err)
			}
		}
		lt := s.Topics.Serving(brokertest.Name(7))
		one, all := len(s.Topics.WithPolicyKey(catalog.PolicyKeys(lt.Name)[0])),
			len(s.Topics.WithPolicyKey(catalog.PolicyKeys(lt.Name)[1]))
		if one != 1 || all != topics {
			t.Errorf("a topic's policies concern %d topics, its namespace's %d", one, all)
		}
		others := make(chan int, 1)
		for _, other := range s.Topics.All(nil) {
			if other.Bundle != lt.Bundle {
				go func() { others <- s.Topics.CloseAll(t.Context(), other.Bundle) }()
				break
			}
		}
		time.Sleep(time.Millisecond) // the second bundle waits for the whole first one
		left := s.Topics.CloseAll(t.Context(), lt.Bundle) + <-others
		if left > 0 || len(s.Topics.WithPolicyKey(catalog.PolicyKeys(lt.Name)[1])) > 0 {
			t.Errorf("%d topics are not handed over, or are still listed", left)
		}
	})
}

// Only so many topics are opened at a time; the others wait, and what is not wanted any more is not opened.
func TestTopicLoadsWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, store := brokertest.StartHeld(t, func(o *brokertest.Options) { o.Limits.TopicLoads = 2 })
		p := brokertest.Pipe(t, s)
		p.Handshake()
		for i := range 5 {
			p.Lookup(brokertest.Name(i))
		}
		store.Hold()
		for i := range 5 {
			p.Send(brokertest.ProducerCommand(brokertest.Name(i), uint64(i), *p.Id(), ""))
		}
		synctest.Wait()
		loading := func() (int, int) { return brokertest.LoadOf(s.Topics.Openings.Occupancy()) }
		if n, queued := loading(); n != 2 || queued != 3 {
			t.Errorf("%d load, %d wait", n, queued)
		}
		s.Change(func(o *broker.Options) { o.Limits.TopicLoads = 3 })
		synctest.Wait()
		if n, queued := loading(); n != 3 || queued != 2 {
			t.Errorf("with room for another: %d load, %d wait", n, queued)
		}
		unloaded := make(chan error, 1)
		last := s.Topics.InAnyState(brokertest.Name(4))
		s.Topics.Unload(last, func(err error) { unloaded <- err })
		synctest.Wait()
		store.Release()
		kinds := map[pulsarpb.BaseCommand_Type]int{}
		for range 5 {
			cmd, _, err := p.Frame()
			if err != nil {
				t.Fatal(err)
			}
			kinds[cmd.GetType()]++
		}
		if kinds[pulsarpb.BaseCommand_PRODUCER_SUCCESS] != 4 || kinds[pulsarpb.BaseCommand_ERROR] != 1 {
			t.Errorf("answers %v", kinds)
		}
		if err := <-unloaded; err != nil || last.Topic != nil {
			t.Errorf("what nobody wanted any more was opened: %v", err)
		}
		if n, queued := loading(); n != 0 || queued != 0 {
			t.Errorf("at the end %d load, %d wait", n, queued)
		}
	})
}

// Consumers of a topic that opened after its bundle had gone would wait on a broker that gets no messages.
func TestNoTopicOpensInAnUnloadedBundle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, brokertest.OneBundle)
		d, n := s.Services(), brokertest.Parse(t, brokertest.Name(1))
		b, err := d.Lookups.Acquire(t.Context(), n)
		brokertest.Steps(t, err, nil, d.Bundles.UnloadBundle(t.Context(), n.NamespaceName(), brokertest.WholeRange, ""), nil)
		_, err = jobs.Await(t.Context(), "open", func(done func(*serving.Loaded, error)) { s.Topics.Open(n, b, done) })
		brokertest.Steps(t, err, ownership.ErrMoved)
	})
}

func (s slowCommits) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	s.Serve(func() { s.Async.Commit(txn, done) })
}

type slowCommits struct {
	metastore.Async
	*bubble.Bottleneck
}

// The clients of a deleted topic ask for each of its partitions again and again.
func TestAskingForATopicThatDoesNotExistLogsNoWarning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		brokertest.Steps(t, err, nil)
		t.Cleanup(func() { _ = log.Close() })
		s, _ := brokertest.Start(t, func(o *brokertest.Options) {
			o.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		p := brokertest.Connect(t, s)
		if code := p.Refusal(brokertest.Name(1) + "-partition-0"); code != pulsarpb.ServerError_TopicNotFound {
			t.Errorf("the producer is refused with %v", code)
		}
		if warnings, err := os.ReadFile(log.Name()); len(warnings) > 0 || err != nil {
			t.Errorf("the log has %q (%v)", warnings, err)
		}
	})
}
