package backup_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/offload"
	"geminga/pkg/backups/restore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/storetest"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

const (
	orders = "persistent://public/default/orders"
	check  = 5 * time.Minute
	day    = 24 * time.Hour
	poll   = 20 * time.Second
)

// site is a cluster of one broker in virtual time. Its ledgers have three entries, and it keeps them for ever.
type site struct {
	*brokertest.Broker
	t       *testing.T
	objects *storetest.Store
	bookies *bookietest.Cluster
	client  *bookietest.Client
	changes []func(*brokertest.Options)
}

func newSite(t *testing.T, uuid string, objects *storetest.Store, changes ...func(*brokertest.Options)) *site {
	s := &site{t: t, objects: objects, bookies: bookietest.New(bookietest.Options{Groups: 1}), changes: changes}
	t.Cleanup(s.bookies.Close)
	s.bookies.Transact(metadata.Txn{}.Then(metadata.Put(metadata.UUIDKey, []byte(uuid))))
	s.newDirectory()
	s.start()
	return s
}

// newDirectory registers the bookie as it would on files that have just been written.
func (s *site) newDirectory() {
	info := fmt.Appendf(nil, `{"id":"bookie","directoryCreated":%d}`, 1+rand.Int64N(1<<50))
	s.bookies.Transact(metadata.Txn{}.Then(metadata.Put(metadata.BookieKey("bookie"), info)))
}

// snapshot returns a cluster that is not started, on a copy of the disks as they are now.
func (s *site) snapshot() *site {
	c := &site{t: s.t, objects: s.objects, bookies: s.bookies.Clone(), changes: s.changes}
	s.t.Cleanup(c.bookies.Close)
	return c
}

func offloadsAtOnce(o *brokertest.Options) { o.Tiering.Offload.AfterBytes = 0 }

func (s *site) start() {
	s.client = s.bookies.Client()
	s.Broker = brokertest.StartOn(s.t, s.bookies, brokertest.InBubble, func(o *brokertest.Options) {
		o.Bookies, o.Store, o.Watch, o.LastEntry = s.client, s.client, s.client.Watch, s.client.LastEntry
		o.Standalone, o.Cache.CopyEntries = true, true
		o.Ledger.MaxEntriesPerLedger, o.Ledger.MinRolloverTime, o.Ledger.RetentionCheckInterval = 3, time.Nanosecond, check
		o.Ledger.RetentionTime, o.Ledger.RetentionBytes = -1, -1
		o.Rules.SweepInterval, o.Load.ReportEvery = check, check
		o.Tiering.Stores = []tiering.Store{{Name: "memory", Store: s.objects}}
		o.Tiering.Offload = offload.Defaults{AfterBytes: offload.Never, AfterAge: offload.Never}
		o.Tiering.Poll = poll
		for _, change := range s.changes {
			change(o)
		}
	})
	synctest.Wait()
}

func (s *site) crash() {
	s.client.Kill()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	_ = s.Close(ctx)
}

func (s *site) restart() {
	s.crash()
	s.start()
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) name(text string) naming.TopicName { return brokertest.Parse(s.t, text) }

func (s *site) dial() *brokertest.Peer {
	p := brokertest.Pipe(s.t, s.Broker)
	p.Handshake()
	return p
}

func hangUp(p *brokertest.Peer) {
	_ = p.Conn.Close()
	synctest.Wait()
}

func numbers(from, to int) (all []string) {
	for i := from; i < to; i++ {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

// publish sends the numbers, each as its own sequence id.
func (s *site) publish(topic string, from, to int) {
	s.t.Helper()
	p := s.dial()
	defer hangUp(p)
	p.Producer(topic, 1, "p")
	for i := from; i < to; i++ {
		p.Publish(1, uint64(i), fmt.Sprint(i))
		brokertest.Elapse(time.Millisecond)
	}
}

func (s *site) subscribe(topic, subscription string) *brokertest.Peer {
	s.t.Helper()
	p := s.dial()
	p.Subscribe(brokertest.Subscribing{Topic: topic, Name: subscription, Id: 1, Transient: subscription == "reader"})
	p.Flow(1, 1_000_000)
	return p
}

// receive returns what comes until there is a silence.
func (s *site) receive(p *brokertest.Peer, silence time.Duration) (bodies []string, ids []*pulsarpb.MessageIdData) {
	s.t.Helper()
	for end := time.Now().Add(silence); ; {
		cmd, payload, err := p.FrameWithin(time.Until(end))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return bodies, ids
		}
		s.must(err)
		if cmd.Ping != nil {
			p.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_PONG.Enum(), Pong: &pulsarpb.CommandPong{}})
		}
		if cmd.Message != nil {
			var section entryformat.Section
			s.must(errors.Join(section.Parse(payload), section.Verify()))
			bodies, ids = append(bodies, string(section.Body)), append(ids, cmd.Message.MessageId)
			end = time.Now().Add(silence)
		}
	}
}

func (s *site) wantOf(topic, subscription string, want []string) {
	s.t.Helper()
	p := s.subscribe(topic, subscription)
	defer hangUp(p)
	if got, _ := s.receive(p, time.Second); !slices.Equal(got, want) {
		s.t.Fatalf("%s of %s gets %d messages %.200s, want %d %.200s", subscription, topic, len(got), fmt.Sprint(got), len(want),
			fmt.Sprint(want))
	}
}

func (s *site) want(topic string, from, to int) {
	s.t.Helper()
	s.wantOf(topic, "reader", numbers(from, to))
}

func (s *site) list(name string) *ledgerlist.Info {
	s.t.Helper()
	all, err := cut.ReadMetadata(s.t.Context(), s.Metadata)
	s.must(err)
	lists, err := all.Lists(metadata.TopicsPrefix)
	s.must(err)
	return lists[topic.Key(s.name(name))]
}

// wantOffloaded expects that the bookies have no closed ledger of the only topic, and the store no object but those of its list.
func (s *site) wantOffloaded(name string) {
	s.t.Helper()
	var want []string
	for _, l := range s.list(name).Ledgers {
		if l.Closed && (l.OnBookies() || !l.Copied()) {
			s.t.Fatalf("a closed ledger is %+v", l)
		}
		if l.Closed {
			want = append(want, s.objects.Keys(archive.SeriesOf(&l).Prefix())...)
		}
	}
	slices.Sort(want)
	if got := s.objects.Keys(archive.LedgersPrefix); !slices.Equal(got, want) || len(want) == 0 {
		s.t.Fatalf("the store has %q, and the list names %q", got, want)
	}
	if left := s.bookies.Ledgers(); len(left) > 2 { // the open one, and the next
		s.t.Fatalf("the bookies have %v", left)
	}
}

func (s *site) wantNoObjects(prefix string) {
	s.t.Helper()
	if left := s.objects.Keys(prefix); len(left) > 0 {
		s.t.Fatalf("the store still has %q", left)
	}
}

func (s *site) deleteTopic(name string) {
	s.t.Helper()
	s.must(s.Services().Topics.DeleteTopic(s.t.Context(), s.name(name), true))
}

func (s *site) setPolicies(name string, edit func(*policy.Policies)) {
	s.t.Helper()
	s.must(s.Catalog.Policies.EditTopicPolicies(s.t.Context(), s.name(name).Partitioned(), edit))
	synctest.Wait()
}

func (s *site) try(r backup.Request) backup.Job {
	s.t.Helper()
	job, err := s.Backups.Start(s.t.Context(), r)
	for wait := 100 * time.Millisecond; err == nil && job.Running; wait = min(2*wait, 5*time.Second) {
		brokertest.Elapse(wait)
		job, err = s.Backups.Job(s.t.Context(), job.ID)
	}
	s.must(err)
	return job
}

func (s *site) do(r backup.Request) backup.Result {
	s.t.Helper()
	job := s.try(r)
	if job.Error != "" {
		s.t.Fatalf("%s: %s", r.Kind, job.Error)
	}
	return job.Result
}

func (s *site) refuses(r backup.Request, words string) {
	s.t.Helper()
	if job := s.try(r); !strings.Contains(job.Error, words) {
		s.t.Fatalf("%s ends with %q, want %q", r.Kind, job.Error, words)
	}
}

func (s *site) backUp() string {
	s.t.Helper()
	brokertest.Elapse(time.Second)
	return s.do(backup.Request{Kind: backup.Take}).Backup.ID
}

func restoring(id, only, as string) backup.Request {
	return backup.Request{Kind: backup.Restore, Backup: id, Request: restore.Request{Only: only, As: as}}
}

func (s *site) collect() {
	s.t.Helper()
	s.do(backup.Request{Kind: backup.Prune})
}

func (s *site) deleteBackup(id string) {
	s.t.Helper()
	s.do(backup.Request{Kind: backup.Prune, Backup: id})
}

// mishap is something that happens at one request to the store.
type mishap struct {
	name   string
	fault  storetest.Fault
	beside func(*site) // it must not block
}

var mishaps = []mishap{
	{name: "refuses", fault: storetest.Refuses},
	{name: "loses the answer", fault: storetest.LosesAnswer},
	{name: "wrong bytes", fault: storetest.WrongBytes},
	{name: "forgets", fault: storetest.Forgets},
	{name: "hangs", fault: storetest.Hangs},
	{name: "kill", beside: func(s *site) { s.client.Kill() }},
	{name: "move", beside: func(s *site) { go func() { _ = s.Unload(s.t.Context(), orders) }() }},
	{name: "the metadata loses an answer", beside: func(s *site) { s.client.UnknownNext(bookietest.Commit, 1) }},
}

// at lets a mishap happen at request number n from now on. happened tells whether there were so many, and ends the watch. The
// requests for markers never end, and so do not count; TestRandomHistories lets those fail.
func (s *site) at(n int, m mishap) (happened func() bool) {
	left := n
	s.objects.SetFaults(func(_, key string) storetest.Fault {
		if key == "" || strings.HasPrefix(key, "clusters/") {
			return storetest.Works
		}
		left--
		if left != -1 {
			return storetest.Works
		}
		if m.beside != nil {
			m.beside(s)
		}
		return m.fault
	})
	return func() bool {
		s.objects.SetFaults(nil)
		return left < 0
	}
}
