package scale

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// stopwatch prints a table of the time that steps take, and of the daemons' CPU time in them, and of their memory afterwards.
type stopwatch struct{ cpu map[int]time.Duration }

func newStopwatch(title string) stopwatch {
	fmt.Printf("| %s | s | brokers' CPU, s | bookies' CPU, s | largest broker, MiB | largest bookie, MiB "+
		"|\n|---|---|---|---|---|---|\n", title)
	return stopwatch{map[int]time.Duration{}}
}

func (w stopwatch) row(what string, brokers, bookies []*harness.Proc, step func()) {
	used := func(procs []*harness.Proc) (sum float64) {
		for _, p := range procs {
			u, _ := harness.UsageOf(p.PID())
			sum += (u.CPU - w.cpu[p.PID()]).Seconds()
			w.cpu[p.PID()] = u.CPU
		}
		return sum
	}
	largest := func(procs []*harness.Proc) (most int64) {
		for _, p := range procs {
			rss, _ := torture.RSS(p.PID())
			most = max(most, rss)
		}
		return most >> 20
	}
	used(slices.Concat(brokers, bookies))
	began := time.Now()
	step()
	fmt.Printf("| %s | %.3f | %.1f | %.1f | %d | %d |\n", what, time.Since(began).Seconds(), used(brokers), used(bookies),
		largest(brokers), largest(bookies))
}

// usedTopic knows what the subscriptions of a topic have not acknowledged.
type usedTopic struct {
	name     string
	sent     uint64
	session  *muxSession // of the last use
	backlogs [6][]string
}

func (u *usedTopic) publish(s *muxSession, messages int) {
	for range messages {
		u.sent++
		body := fmt.Sprint(u.name, " ", u.sent)
		s.send(torture.Send(s.id+idsPerSession-1, u.sent, []byte(body)))
		for i := range u.backlogs {
			u.backlogs[i] = append(u.backlogs[i], body)
		}
	}
	s.await(messages)
}

// use connects a producer and the consumers, and publishes. Each consumer must get exactly its backlog, and acknowledges
// one message of it, some leaving a hole. It returns when the acknowledgements are stored.
func (u *usedTopic) use(ctx context.Context, client *muxClient, messages int) error {
	s := client.session(ctx, u.name)
	u.session = s
	s.send(torture.Producer(u.name, s.id+idsPerSession-1))
	for i := range u.backlogs {
		s.send(torture.Subscribe(u.name, fmt.Sprint("s", i), s.id+uint64(i)))
	}
	s.await(1 + len(u.backlogs))
	u.publish(s, messages)
	for i := range u.backlogs {
		s.send(torture.Flow(s.id+uint64(i), 100))
	}
	var got [len(u.backlogs)][]*pulsarpb.MessageIdData
	for i := range got {
		got[i] = make([]*pulsarpb.MessageIdData, len(u.backlogs[i]))
	}
	for range len(u.backlogs) * len(u.backlogs[0]) {
		f := s.next()
		if s.err != nil {
			return fmt.Errorf("%w, with %v of the backlogs %q", s.err, got, u.backlogs)
		}
		i := f.Message.GetConsumerId() - s.id
		n := slices.Index(u.backlogs[i], f.body)
		if n < 0 || got[i][n] != nil {
			return fmt.Errorf("s%d gets %q, with %v of its backlog %q", i, f.body, got[i], u.backlogs[i])
		}
		if slices.Contains(got[i][:n], nil) { // on a Shared subscription, a message that met a full connection may be overtaken
			fmt.Printf("%q has overtaken a message of s%d\n", f.body, i)
		}
		got[i][n] = f.Message.MessageId
	}
	for i, ids := range got {
		n := i % len(ids)
		s.ack(s.id+uint64(i), ids[n])
		u.backlogs[i] = slices.Delete(u.backlogs[i], n, n+1)
	}
	s.await(len(got))
	return s.err
}

// pass sends one more message through the last session, and has every consumer acknowledge it.
func (u *usedTopic) pass() error {
	s := u.session
	u.sent++
	s.send(torture.Send(s.id+idsPerSession-1, u.sent, []byte("passing")))
	for range 1 + 2*len(u.backlogs) { // the receipt, the messages, and the answers to their acknowledgements
		if m := s.next().GetMessage(); m != nil {
			s.ack(m.GetConsumerId(), m.MessageId)
		}
	}
	return s.err
}

// leave closes the producer and the consumers.
func (u *usedTopic) leave(client *muxClient) error {
	s := u.session
	s.command(&pulsarpb.BaseCommand{
		Type:          pulsarpb.BaseCommand_CLOSE_PRODUCER.Enum(),
		CloseProducer: &pulsarpb.CommandCloseProducer{ProducerId: new(s.id + idsPerSession - 1), RequestId: &s.id},
	})
	for i := range u.backlogs {
		s.command(&pulsarpb.BaseCommand{
			Type:          pulsarpb.BaseCommand_CLOSE_CONSUMER.Enum(),
			CloseConsumer: &pulsarpb.CommandCloseConsumer{ConsumerId: new(s.id + uint64(i)), RequestId: &s.id},
		})
	}
	s.await(1 + len(u.backlogs))
	client.inboxes.Delete(s.id / idsPerSession)
	u.session = nil
	return s.err
}

func newTopics(n int) []usedTopic {
	topics := make([]usedTopic, n)
	for i := range topics {
		topics[i].name = fmt.Sprint("persistent://public/default/topic-", i)
	}
	return topics
}

// forAll does a step on all topics, on atOnce of them at a time.
func forAll(t *testing.T, topics []usedTopic, atOnce int, step func(*usedTopic) error) {
	t.Helper()
	var all sync.WaitGroup
	var taken atomic.Int64
	errs := make([]error, len(topics))
	for range atOnce {
		all.Go(func() {
			for i := taken.Add(1) - 1; i < int64(len(topics)); i = taken.Add(1) - 1 {
				errs[i] = step(&topics[i])
			}
		})
	}
	all.Wait()
	if errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(errs) > 0 {
		t.Fatalf("%d topics failed, the first: %v", len(errs), errs[0])
	}
}

func startForManyTopics(t *testing.T, brokerSets ...string) *harness.Cluster {
	t.Helper()
	return testkit.StartCluster(t,
		harness.Options{Bookies: 3, Brokers: 2, BookieSets: []string{"pprofEnabled=true"}, BrokerSets: append(brokerSets,
			"pprofEnabled=true", "forceDeleteNamespaceAllowed=true", "loadBalancerSheddingEnabled=false",
			"loadBalancerAutoBundleSplitEnabled=false",
			"maxProducersPerConnection=0", "maxConsumersPerConnection=0", "maxPendingRequestsPerConnection=0",
		)})
}

func connect(t *testing.T, urls ...string) *muxClient {
	t.Helper()
	client := testkit.Must[*muxClient](t)(dialMux(urls...))
	t.Cleanup(client.close)
	return client
}

// TestRecoveryAmongIdleTopics kills everything while a thousand topics are busy and the others have no clients.
func TestRecoveryAmongIdleTopics(t *testing.T) {
	const most, sweepEvery = 1000, 10 * time.Second
	if *testkit.IdleTopics == 0 {
		t.Skip("make measure WHAT=idle runs it")
	}
	ctx, topics := testkit.Deadline(t, 15*time.Minute), newTopics(*testkit.IdleTopics)
	busy, idle := topics[:min(most, len(topics))], topics[min(most, len(topics)):]
	c := startForManyTopics(t, fmt.Sprint("brokerClosedTopicsSweepIntervalSeconds=", sweepEvery.Seconds()),
		fmt.Sprint("brokerMaxOpenIdleTopics=", *testkit.IdleOpen))
	client := connect(t, c.URLs...)
	use := func(u *usedTopic) error { return u.use(ctx, client, 1) }
	w := newStopwatch(fmt.Sprint(len(topics), " topics × 6 subscriptions, ", len(busy), " of them busy"))
	w.row("create, use and leave all", c.Brokers, c.Bookies, func() {
		forAll(t, topics, most, func(u *usedTopic) error { return cmp.Or(u.use(ctx, client, 2), u.leave(client)) })
	})
	w.row("the idle ones beyond the limit close", c.Brokers, c.Bookies, func() { time.Sleep(3 * sweepEvery / 2) })
	w.row("nothing is asked", c.Brokers, c.Bookies, func() { time.Sleep(sweepEvery) })
	forAll(t, busy, most, func(u *usedTopic) error { return cmp.Or(use(u), u.pass(), u.pass()) })
	w.row("`kill -9` of everything, start", c.Brokers, c.Bookies, func() {
		c.Kill()
		testkit.AllSucceed(t, c.Start(ctx))
	})
	client = connect(t, c.URLs...)
	w.row("use the busy ones", c.Brokers, c.Bookies, func() { forAll(t, busy, most, use) })
	w.row("the sweep finds the others", c.Brokers, c.Bookies, func() { time.Sleep(3 * sweepEvery / 2) })
	if len(idle) > 0 {
		w.row("use a thousand of those", c.Brokers, c.Bookies, func() { forAll(t, idle[max(0, len(idle)-most):], most, use) })
	}
}

// TestRecoveryOfManyTopics asks for all topics at the same moment, after each kind of restart. No request may be refused.
func TestRecoveryOfManyTopics(t *testing.T) {
	if *testkit.RecoveryTopics == 0 {
		t.Skip("make measure WHAT=recovery runs it")
	}
	ctx, topics, c := testkit.Deadline(t, 15*time.Minute), newTopics(*testkit.RecoveryTopics), startForManyTopics(t)
	useAll := func(messages int, urls ...string) {
		client := connect(t, urls...)
		forAll(t, topics, len(topics), func(u *usedTopic) error { return u.use(ctx, client, messages) })
	}
	restart := func() {
		c.Kill()
		testkit.AllSucceed(t, c.Start(ctx))
		useAll(1, c.URLs...)
	}
	terminate := func(p *harness.Proc) {
		testkit.AllSucceed(t, p.Term(2*time.Minute))
		for line := range strings.Lines(string(testkit.Must[[]byte](t)(os.ReadFile(p.Log)))) {
			if strings.Contains(line, "not handed over") {
				t.Error(line)
			}
		}
	}
	w := newStopwatch(fmt.Sprint(len(topics), " topics × 6 subscriptions"))
	w.row("create and use all", c.Brokers, c.Bookies, func() { useAll(3, c.URLs...) })
	w.row("`kill -9` of everything, start, use all", c.Brokers, c.Bookies, restart)
	w.row("acknowledge again, so that every cursor has a ledger", c.Brokers, c.Bookies, func() {
		forAll(t, topics, len(topics), (*usedTopic).pass)
	})
	w.row("`kill -9` of everything with those ledgers, start, use all", c.Brokers, c.Bookies, restart)
	w.row("`kill -9` of a bookie, publish and deliver on all", c.Brokers, c.Bookies[1:], func() {
		c.Bookies[0].Kill()
		var all sync.WaitGroup
		for i := range topics {
			all.Go(func() { topics[i].publish(topics[i].session, 1) })
		}
		all.Wait()
		for _, u := range topics {
			u.session.await(len(u.backlogs))
			testkit.AllSucceed(t, u.session.err)
		}
	})
	testkit.AllSucceed(t, c.Bookies[0].Start(), c.Bookies[0].WaitReady(ctx))
	w.row("unload the namespace", c.Brokers, c.Bookies, func() {
		testkit.MustAdmin(t, c.Brokers[0], "PUT", "namespaces/public/default/unload", "")
	})
	terminate(c.Brokers[1])
	w.row("use all, on one broker", c.Brokers[:1], c.Bookies, func() { useAll(1, c.URLs[0]) })
	testkit.AllSucceed(t, c.Brokers[1].Start(), c.Brokers[1].WaitReady(ctx))
	w.row("SIGTERM of that broker (without its CPU time)", c.Brokers[1:], c.Bookies, func() { terminate(c.Brokers[0]) })
	w.row("use all, on the other", c.Brokers[1:], c.Bookies, func() { useAll(1, c.URLs[1]) })
	w.row("delete the namespace", c.Brokers[1:], c.Bookies, func() {
		for try := 1; ; try++ { // a request has 30 s, and the next one goes on
			if code, answer := testkit.AdminCall(ctx, c.Brokers[1], "DELETE", "namespaces/public/default?force=true", ""); code/100 == 2 {
				return
			} else if try == 5 {
				t.Fatal(code, answer)
			}
		}
	})
}

// TestRecoveryAndSeek seeks by time among entries of 200 seconds, of which every other is from a clock that is 5 minutes slow.
func TestRecoveryAndSeek(t *testing.T) {
	const window = 1000
	n, topic := uint64(*testkit.RecoveryEntries+window-1)/window*window, testkit.TopicName(t)
	if n == 0 {
		t.Skip("make measure WHAT=recovery runs it")
	}
	timeOf := func(i uint64) uint64 { return 1e12 + i*200_000/n - i%2*300_000 }
	ctx, c := testkit.Deadline(t, 10*time.Minute), testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 1})
	session := func() *muxSession { return connect(t, c.URLs...).session(ctx, topic) }
	w := newStopwatch(fmt.Sprint(n, " entries"))
	w.row("publish", c.Brokers, c.Bookies, func() {
		s := session()
		s.send(torture.Producer(topic, s.id))
		s.await(1)
		for i := range n {
			meta := &pulsarpb.MessageMetadata{ProducerName: proto.String("p"), SequenceId: &i, PublishTime: proto.Uint64(timeOf(i))}
			section, err := entryformat.AppendSection(nil, meta, strconv.AppendUint(nil, i, 10))
			frame, bad := protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
				Type: pulsarpb.BaseCommand_SEND.Enum(), Send: &pulsarpb.CommandSend{ProducerId: &s.id, SequenceId: &i},
			}, section)
			s.err = cmp.Or(s.err, err, bad)
			s.send(frame)
			if i%window == window-1 {
				s.await(window)
			}
		}
		testkit.AllSucceed(t, s.err)
	})
	seek := func(what string, at uint64) {
		s, want := session(), uint64(0)
		for timeOf(want) < at {
			want++
		}
		s.send(torture.Subscribe(topic, "s", s.id))
		s.await(1)
		w.row(what, c.Brokers, c.Bookies, func() {
			s.command(&pulsarpb.BaseCommand{
				Type: pulsarpb.BaseCommand_SEEK.Enum(), Seek: &pulsarpb.CommandSeek{
					ConsumerId: &s.id, RequestId: &s.id, MessagePublishTime: &at,
				},
			})
			s.await(1)
		})
		s.send(torture.Subscribe(topic, "s", s.id+1))
		s.await(1)
		s.send(torture.Flow(s.id+1, 1))
		if got := s.next().body; got != fmt.Sprint(want) {
			t.Fatalf("%s: message %q instead of %d (%v)", what, got, want, s.err)
		}
	}
	seek("seek to the middle", timeOf(n/2))
	seek("seek to the end", timeOf(n-2))
	c.Kill()
	testkit.AllSucceed(t, c.Start(ctx))
	seek("seek to the end after `kill -9` of everything", timeOf(n-2))
	seek("the same again", timeOf(n-2))
}
