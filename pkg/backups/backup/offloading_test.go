package backup_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/testkit/storetest"
	"geminga/rpc/pulsarpb"
)

// atEveryRequest runs a story for each mishap and each request, until the story says that there was no such request.
func atEveryRequest(t *testing.T, least int, story func(t *testing.T, n int, m mishap) (happened bool)) {
	for _, m := range mishaps {
		n := 0
		for happened := true; happened && !t.Failed(); n += seeds.Step() {
			t.Run(fmt.Sprint(m.name, " at ", n), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) { happened = story(t, n, m) })
			})
		}
		if n < least && !t.Failed() {
			t.Errorf("the story has only %d requests", n)
		}
	}
}

func TestOffloadingFailsAtEveryRequest(t *testing.T) {
	atEveryRequest(t, 8, func(t *testing.T, n int, m mishap) bool {
		s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce)
		s.publish(orders, 0, 6)
		s.objects.SetDelay(10 * time.Millisecond)
		happened := s.at(n, m)
		brokertest.Elapse(check + time.Minute)
		did := happened()
		if m.name == "kill" {
			s.restart()
		}
		s.want(orders, 0, 6)
		brokertest.Elapse(3 * check)
		s.collect()
		s.wantOffloaded(orders)
		s.restart()
		s.want(orders, 0, 6)
		s.deleteTopic(orders)
		s.collect()
		s.wantNoObjects(archive.LedgersPrefix)
		return did
	})
}

func TestAFailingStoreDelaysOnlyOldReads(t *testing.T) {
	for _, m := range mishaps {
		if m.fault == storetest.Works || m.fault == storetest.Forgets {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { failStore(t, m.fault) })
		})
	}
}

func failStore(t *testing.T, fault storetest.Fault) {
	s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce, func(o *brokertest.Options) { o.Topic.Dedup.Enabled = true })
	s.publish(orders, 0, 9)
	brokertest.Elapse(3 * check)
	s.wantOffloaded(orders)
	s.objects.Always(fault)
	s.restart()

	began, tail := time.Now(), s.dial()
	tail.Subscribe(brokertest.Subscribing{Topic: orders, Name: "tail", Id: 1, Latest: true})
	tail.Send(&pulsarpb.BaseCommand{
		Type:             pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID.Enum(),
		GetLastMessageId: &pulsarpb.CommandGetLastMessageId{ConsumerId: new(uint64(1)), RequestId: tail.Id()},
	})
	last := tail.Expect(pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID_RESPONSE).GetLastMessageIdResponse.LastMessageId
	if last.GetLedgerId() != uint64(s.list(orders).Ledgers[2].ID) || last.GetEntryId() != 2 || last.GetBatchIndex() != -1 {
		t.Errorf("the last message is %v", last)
	}
	tail.Flow(1, 100)
	s.publish(orders, 7, 15) // two are duplicates
	if got, _ := s.receive(tail, time.Second); !slices.Equal(got, numbers(9, 15)) || time.Since(began) > 2*time.Second {
		t.Fatalf("the tail gets %v after %v", got, time.Since(began))
	}
	hangUp(tail)

	old := s.subscribe(orders, "old")
	if got, _ := s.receive(old, 2*check); len(got) > 0 {
		t.Fatalf("a subscription gets %v, while the store has its first messages", got)
	}
	stats, err := s.TopicStats(t.Context(), orders)
	s.must(err)
	if why := stats.Subscriptions["old"].BlockedOn; why != "waitingForObjectStore" || stats.OffloadError == "" {
		t.Errorf("the subscription is blocked on %q, and offloading by %q", why, stats.OffloadError)
	}
	if warnings := s.Stores.Warnings(); len(warnings) != 1 {
		t.Errorf("the warnings are %q", warnings)
	}
	s.objects.Always(storetest.Works)
	if got, _ := s.receive(old, 2*check); !slices.Equal(got, numbers(0, 15)) || len(s.Stores.Warnings()) > 0 {
		t.Fatalf("afterwards it gets %v, and the warnings are %q", got, s.Stores.Warnings())
	}
}

func TestTopicsThatNobodyOpensAreOffloadedAndExpire(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{}, func(o *brokertest.Options) {
			o.Tiering.Offload.AfterAge, o.Tiering.Offload.Lag = 2*time.Hour, 2*time.Hour
		})
		s.publish(orders, 0, 7)
		s.must(s.Unload(t.Context(), orders))
		brokertest.Elapse(time.Hour)
		s.wantNoObjects(archive.LedgersPrefix)
		brokertest.Elapse(2 * time.Hour)
		if first := s.list(orders).Ledgers[0]; !first.Copied() || !first.OnBookies() {
			t.Fatalf("during the lag a ledger is %+v", first)
		}
		brokertest.Elapse(4 * time.Hour)
		s.wantOffloaded(orders)
		if s.Topics.Serving(orders) != nil {
			t.Error("the topic has stayed open")
		}
		s.setPolicies(orders, func(p *policy.Policies) { p.Retention = &policy.Retention{Minutes: 10 * 60, MB: -1} })
		brokertest.Elapse(2 * time.Hour)
		s.wantOffloaded(orders)
		brokertest.Elapse(5 * time.Hour)
		s.wantNoObjects(archive.LedgersPrefix)
	})
}

func TestTheBookiesKeepWhatTheStoreHasLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce, func(o *brokertest.Options) { o.Tiering.Offload.Lag = time.Hour })
		s.publish(orders, 0, 6)
		brokertest.Elapse(2 * check)
		keys := s.objects.Keys(archive.LedgersPrefix)
		s.must(s.objects.Delete(t.Context(), keys[0]))
		s.objects.Damage(keys[1])
		brokertest.Elapse(4 * time.Hour)
		s.wantOffloaded(orders)
		s.restart()
		s.want(orders, 0, 6)
	})
}

func TestNothingGoesToAnotherPlaceOfTheSameName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{}, offloadsAtOnce)
		s.publish(orders, 0, 3)
		brokertest.Elapse(2 * check)
		s.objects = &storetest.Store{}
		s.restart()
		s.publish(orders, 3, 9)
		brokertest.Elapse(2 * check)
		s.refuses(backup.Request{Kind: backup.Take}, tiering.ErrOtherStore.Error())
		s.wantNoObjects("")
		if stats, _ := s.TopicStats(t.Context(), orders); !strings.Contains(stats.OffloadError, tiering.ErrOtherStore.Error()) {
			t.Errorf("the stats say %q", stats.OffloadError)
		}
	})
}

func TestAListGrowsBeyondItsLimitInPages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const messages = 1800
		short := func(o *brokertest.Options) { o.Ledger.MaxEntriesPerLedger, o.Ledger.MaxLedgers = 1, 1300 }
		s := newSite(t, "a", &storetest.Store{}, short)
		s.publish(orders, 0, 3)
		s.must(s.Services().Topics.Offload(t.Context(), s.name(orders), 1<<40))
		brokertest.Elapse(check)
		s.restart()
		s.publish(orders, 3, messages)
		if list := s.list(orders); len(list.Ledgers) < messages-3 || len(list.Pages) != 2 {
			t.Fatalf("%d ledgers in %d pages", len(list.Ledgers), len(list.Pages))
		}
		s.restart()
		s.want(orders, 0, messages)

		other := newSite(t, "b", s.objects)
		other.do(restoring(s.backUp(), "", ""))
		other.want(orders, 0, messages)
		other.deleteTopic(orders)
		s.must(s.Services().Topics.Truncate(t.Context(), s.name(orders)))
		brokertest.Elapse(3 * check)
		for _, site := range []*site{s, other} {
			if left := site.bookies.Items(metadata.LedgerPagesPrefix); len(left) > 0 {
				t.Errorf("%s is left", left[0].Key)
			}
		}
	})
}
