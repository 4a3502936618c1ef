package coordinator

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/kafkalog/groupoffsets"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
)

// board returns a function that checks what a topic's owner sees in a partition, without letting any time pass.
func (w *world) board() func(topic string, id byte, partition int32, want string) {
	var board groupoffsets.Board
	w.bookies.Client().Watch(w.t.Context(), groupoffsets.Prefix, board.Changed)
	return func(topic string, id byte, partition int32, want string) {
		w.t.Helper()
		synctest.Wait()
		topicID, got := group.TopicID{id}, ""
		for _, g := range board.Groups(topic, topicID[:], partition) {
			got += fmt.Sprintf(" %s=%d", g.ID, g.Offset)
			if g.MemberCount > 0 {
				got += fmt.Sprint(g.Members)
			}
		}
		if got != want {
			w.t.Fatalf("the board shows %q for partition %d of %s, want %q", got, partition, topic, want)
		}
	}
}

func TestWhatAGroupNeedsIsPublishedBeforeItsAnswer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b, shows := w.broker(), w.board()
		must(t, b.commit(outsider("g"), at("t", 0, 5), at("u", 0, 1)))
		shows("t", 1, 0, " g=5")
		shows("t", 1, 1, " g=-1")
		must(t, b.commit(outsider("g"), at("t", 0, 9)))
		shows("t", 1, 0, " g=5")
		must(t, b.commit(outsider("g"), at("t", 0, 2)))
		shows("t", 1, 0, " g=2")

		join := joinOf("g", "secret", "t", "v")
		join.Client.ID, join.Client.Host = "reader", "/10.0.0.1"
		m := b.joinAlone(join)
		shows("t", 1, 0, " g=2[{reader /10.0.0.1}]")
		shows("t", 1, 1, " g=-1[{reader /10.0.0.1}]")
		shows("v", 1, 0, " g=-1[{reader /10.0.0.1}]")
		shows("u", 1, 0, " g=1")
		_, err := b.Leave(t.Context(), anybody, "g", []group.Member{m})
		must(t, err)
		shows("t", 1, 1, " g=-1")
		shows("v", 1, 0, " g=-1")
		shows("t", 2, 0, "") // a later topic of that name
	})
}

func TestACommitThatCannotBePublishedGetsNoAnswer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		b, shows := w.broker(), w.board()
		must(t, b.commit(outsider("g"), at("t", 0, 5)))
		b.client.FailNext(bookietest.Commit, 60, ledger.ErrUnknown)
		for range 2 { // the second changes nothing in the log
			if err := b.commit(outsider("g"), at("t", 0, 1)); err == nil {
				t.Fatal("the commit is answered, and topics would still trim up to offset 5")
			}
		}
		must(t, b.commit(outsider("g"), at("t", 0, 1)))
		shows("t", 1, 0, " g=1")
	})
}

func TestOffsetsReachTheBoard(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, shows := w.broker(), w.board()
		must(t, a.commit(outsider("h"), at("t", 1, 7), at("t", 0, 8), at("u", 1, 9)))
		must(t, a.commit(outsider("g"), at("t", 1, 0)))
		before := w.bookies.Count(bookietest.Commit)
		for n := range int64(100) {
			must(t, a.commit(outsider("g"), at("t", 1, n)))
		}
		time.Sleep(publishInterval + time.Millisecond)
		shows("t", 1, 1, " g=99 h=7")
		if n := w.bookies.Count(bookietest.Commit) - before; n > 5 {
			t.Errorf("100 commits have cost %d transactions of the metadata", n)
		}

		must(t, a.commit(outsider("g"), at("t", 1, 100)))
		synctest.Wait()
		must(t, a.commit(outsider("g"), at("t", 1, 101))) // the replaced broker tries to publish this later
		b := w.broker()
		must(t, b.commit(outsider("g"), at("t", 1, 102)))
		time.Sleep(publishInterval + time.Millisecond)
		shows("t", 1, 1, " g=102 h=7")
		for _, id := range []string{"g", "h"} {
			_, err := b.Delete(t.Context(), anybody, id)
			must(t, err)
		}
		shows("t", 1, 1, "")
		if left := w.bookies.Items(groupoffsets.Prefix); len(left) != 1 { // the revision stays
			t.Errorf("keys of deleted groups are left: %v", left)
		}
	})
}

func TestOffsetsExpireAlthoughNoClientComesBack(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, shows := w.broker(), w.board()
		must(t, a.commit(outsider("g"), at("t", 0, 1)))
		a.Close()
		must(t, w.broker().LoadStored(t.Context(), func(context.Context, string) bool { return true }))
		time.Sleep(7*24*time.Hour - time.Minute)
		shows("t", 1, 0, " g=1")
		time.Sleep(2 * time.Minute)
		shows("t", 1, 0, "")
	})
}
