package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/bubble"
)

// world is bookies in memory, the topics that exist, and brokers of which the newest owns everything.
type world struct {
	t       *testing.T
	bookies *bookietest.Cluster
	epoch   ledger.Epoch
	topics  sync.Map // name → group.TopicID
}

type broker struct {
	*Coordinator
	t       *testing.T
	client  *bookietest.Client
	release func()
}

var anybody = Caller{}

func inWorld(t *testing.T, run func(*testing.T, *world)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{t: t, bookies: bookietest.New(bookietest.Options{})}
		t.Cleanup(w.bookies.Close)
		w.topics.Store("t", group.TopicID{1})
		w.topics.Store("u", group.TopicID{1})
		run(t, w)
	})
}

func (w *world) broker() *broker {
	w.epoch++
	owned, release := context.WithCancel(context.Background())
	b := &broker{t: w.t, client: w.bookies.Client(), release: release}
	out := w.bookies.Transact(metadata.Txn{}.Then(metadata.Put("/owner", nil)))
	lease := statelog.Lease{
		Epoch: w.epoch, Owner: metadata.Condition{Key: "/owner", Version: out.Versions[0]}, Ended: owned.Done(), Lost: release,
	}
	b.Coordinator = New(Env{Env: statelog.Env{
		Bookies: b.client, Store: b.client, Logger: slog.New(slog.DiscardHandler),
		Acquire: func(context.Context, string) (statelog.Lease, error) {
			if owned.Err() != nil {
				return statelog.Lease{}, statelog.ErrNotCoordinator
			}
			return lease, nil
		}},
		TopicID: func(_ context.Context, topic string) (group.TopicID, bool, error) {
			v, ok := w.topics.Load(topic)
			id, _ := v.(group.TopicID)
			return id, ok, nil
		},
	}, group.Options{})
	w.t.Cleanup(b.Close)
	return b
}

func outsider(groupID string) group.Member { return group.Member{Group: groupID, Generation: -1} }

func at(topic string, partition int32, offset int64) group.Offset {
	return group.Offset{Topic: topic, TopicID: group.TopicID{1}, Partition: partition, Offset: offset}
}

func (b *broker) commit(from group.Member, offsets ...group.Offset) error {
	code, err := b.Commit(b.t.Context(), anybody, group.Commit{Member: from, Offsets: offsets})
	if err == nil && code != group.OK {
		return fmt.Errorf("code %d", code)
	}
	return err
}

func (b *broker) wantOffsets(groupID string, want ...group.Offset) {
	b.t.Helper()
	if got, _, err := b.Offsets(b.t.Context(), anybody, outsider(groupID)); err != nil || !slices.Equal(got.Committed, want) {
		b.t.Fatalf("offsets %.300v, error %v; want %.300v", fmt.Sprint(got), err, fmt.Sprint(want))
	}
}

func joinOf(groupID, role string, topics ...string) group.Join {
	return group.Join{
		Member: group.Member{Group: groupID}, Client: group.Client{Role: role}, SessionTimeout: 10 * time.Second,
		ProtocolType: "consumer", Protocols: []group.Protocol{{Name: "range"}}, Topics: topics,
	}
}

func (b *broker) joinAlone(r group.Join) group.Member {
	b.t.Helper()
	j, err := b.Join(b.t.Context(), anybody, r)
	must(b.t, err)
	m := group.Member{Group: r.Group, ID: j.MemberID, Generation: j.Generation}
	if s, err := b.Sync(b.t.Context(), anybody, group.Sync{Member: m}); err != nil || s.Code != group.OK {
		b.t.Fatal(s, err)
	}
	return m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWithoutGroupsNothingIsStored(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b := w.broker()
		if groups, err := b.List(t.Context(), anybody); err != nil || len(groups) > 0 {
			t.Fatal(groups, err)
		}
		if len(w.bookies.Ledgers()) > 0 || len(w.bookies.Items("/kafka/")) > 0 {
			t.Fatal("an idle coordinator has a ledger or a key")
		}
	})
}

func TestNoAnswerShowsWhatIsNotStored(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b := w.broker()
		must(t, b.commit(outsider("other"), at("t", 0, 1)))
		b.wantOffsets("g")
		b.client.Cut()
		answers := make(chan string, 3)
		go func() { answers <- fmt.Sprint("commit ", b.commit(outsider("g"), at("t", 0, 2))) }()
		synctest.Wait()
		go func() {
			b.wantOffsets("g", at("t", 0, 2))
			answers <- "offsets"
		}()
		go func() {
			d, _ := b.Describe(t.Context(), anybody, "g")
			answers <- d.State
		}()
		time.Sleep(time.Second)
		if len(answers) > 0 {
			t.Fatalf("answered without the bookies: %s", <-answers)
		}
		b.client.Heal()
		got := slices.Sorted(slices.Values([]string{<-answers, <-answers, <-answers}))
		if fmt.Sprint(got) != "[Empty commit <nil> offsets]" {
			t.Fatal(got)
		}
	})
}

func TestTheNextCoordinatorGoesOn(t *testing.T) {
	for name, end := range map[string]func(*broker){
		"moved": func(b *broker) { b.release() }, "closed": func(b *broker) { b.Close() },
		"killed": func(b *broker) { b.client.Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				a := w.broker()
				m := a.joinAlone(joinOf("g", "", "t"))
				must(t, a.commit(m, at("t", 0, 5)))
				end(a)
				time.Sleep(time.Minute)
				b := w.broker()
				if groups, err := b.List(t.Context(), anybody); err != nil || len(groups) != 1 || groups[0].State != "Stable" {
					t.Fatal(groups, err)
				}
				if code, err := b.Heartbeat(t.Context(), anybody, m); err != nil || code != group.OK {
					t.Fatal(code, err)
				}
				b.wantOffsets("g", at("t", 0, 5))
				time.Sleep(11 * time.Second)
				if d, err := b.Describe(t.Context(), anybody, "g"); err != nil || d.State != "Empty" {
					t.Fatalf("a silent member stays: %+v, %v", d, err)
				}
			})
		})
	}
}

func TestAWaitingJoinLearnsOfAMove(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b := w.broker()
		b.joinAlone(joinOf("g", "", "t"))
		time.AfterFunc(time.Second, b.release)
		if _, err := b.Join(t.Context(), anybody, joinOf("g", "", "t")); !errors.Is(err, statelog.ErrNotCoordinator) {
			t.Fatal(err)
		}
	})
}

func TestAReplacedCoordinatorAnswersNothing(t *testing.T) {
	for name, request := range map[string]func(*broker) error{
		"commit": func(b *broker) error { return b.commit(outsider("g"), at("t", 0, 3)) },
		"read": func(b *broker) error {
			_, _, err := b.Offsets(b.t.Context(), anybody, outsider("g"))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				a := w.broker()
				must(t, a.commit(outsider("g"), at("t", 0, 1)))
				must(t, w.broker().commit(outsider("g"), at("t", 0, 2)))
				if err := request(a); !errors.Is(err, statelog.ErrNotCoordinator) {
					t.Fatal(err)
				}
				w.broker().wantOffsets("g", at("t", 0, 2))
			})
		})
	}
}

// wide returns offsets that take several entries.
func wide(offset int64) (offsets []group.Offset) {
	for p := range int32(300) {
		o := at("t", p, offset)
		o.Metadata = strings.Repeat("m", 4000)
		offsets = append(offsets, o)
	}
	return offsets
}

func (w *world) storedBytes() (n int) {
	synctest.Wait()
	for _, ref := range w.bookies.Ledgers() {
		for _, e := range w.bookies.Entries(ref) {
			n += len(e)
		}
	}
	return n
}

func TestTheLogStaysShort(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b := w.broker()
		must(t, b.commit(outsider("g"), at("u", 0, 7)))
		for n := range int64(20) {
			must(t, b.commit(outsider("g"), wide(n)...))
		}
		if n := w.storedBytes(); n > 6<<20 {
			t.Fatalf("%d bytes are stored for 1.2 MB of offsets", n)
		}
		for range 24 {
			b.release()
			synctest.Wait()
			b = w.broker()
			b.wantOffsets("g", append(wide(19), at("u", 0, 7))...)
			synctest.Wait()
		}
		if n := len(w.bookies.Ledgers()); n > 9 {
			t.Fatalf("moves have left %d ledgers", n)
		}
	})
}

// The kills fall into commits of several entries, rollovers, snapshots and trims.
func TestKillsLoseNoCommit(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for id := range ledger.GroupID(4) {
			w.bookies.Delay(id, time.Millisecond)
		}
		var confirmed int64
		must(t, w.broker().commit(outsider("g"), wide(0)...))
		for round := range 25 {
			b := w.broker()
			all, _, err := b.Offsets(t.Context(), anybody, outsider("g"))
			got := all.Committed
			if err != nil || len(got) == 0 || got[0].Offset < confirmed || !slices.Equal(got, wide(got[0].Offset)) {
				t.Fatalf("round %d: %d offsets, error %v; %d was confirmed", round, len(got), err, confirmed)
			}
			time.AfterFunc(time.Duration(round)*300*time.Microsecond, func() {
				b.client.Kill()
				b.release()
			})
			for n := got[0].Offset + 1; b.commit(outsider("g"), wide(n)...) == nil; n++ {
				confirmed = n
			}
		}
	})
}

func TestOffsetsGoWithTheirTopic(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b := w.broker()
		must(t, b.commit(outsider("g"), at("t", 0, 1), at("u", 0, 2)))
		w.topics.Store("t", group.TopicID{2})
		b.wantOffsets("g", at("u", 0, 2))
		w.topics.Delete("u")
		time.Sleep(sweepInterval + time.Second)
		if groups, err := b.List(t.Context(), anybody); err != nil || len(groups) > 0 {
			t.Fatal(groups, err)
		}
	})
}
