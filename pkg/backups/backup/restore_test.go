package backup_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
	"geminga/rpc/pulsarpb"
)

func deduplicates(o *brokertest.Options) { o.Topic.Dedup.Enabled = true }

// furnish gives a topic eight messages, a schema, a policy, and a subscription with gaps between its acknowledgements.
func (s *site) furnish(name string) {
	p := s.dial()
	p.Lookup(name)
	ask := brokertest.ProducerCommand(name, 1, 1, "typed")
	ask.Producer.Schema = brokertest.Primitive(pulsarpb.Schema_String)
	p.Send(ask)
	p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
	hangUp(p)
	s.publish(name, 0, 8)
	s.setPolicies(name, func(p *policy.Policies) { p.MessageTTL = new(int32(999_999)) })
	p = s.subscribe(name, "billing")
	_, ids := s.receive(p, time.Second)
	p.Ack(1, pulsarpb.CommandAck_Individual, ids[0], ids[1], ids[4], ids[6])
	hangUp(p)
}

func (s *site) wantFurnished(name string) {
	s.t.Helper()
	s.wantOf(name, "billing", []string{"2", "3", "5", "7"})
	s.publish(name, 6, 10) // two are duplicates
	s.want(name, 0, 10)
	p := s.dial()
	defer hangUp(p)
	ask := brokertest.ProducerCommand(name, 1, 1, "typed")
	ask.Producer.Schema = brokertest.Primitive(pulsarpb.Schema_Int32)
	if refusal := p.Fails(ask); refusal.GetError() != pulsarpb.ServerError_IncompatibleSchema {
		s.t.Errorf("another schema is refused by %v", refusal)
	}
	s.setPolicies(name, func(p *policy.Policies) {
		if p.MessageTTL == nil || *p.MessageTTL != 999_999 {
			s.t.Errorf("the TTL of %s is %v", name, p.MessageTTL)
		}
	})
}

// repeatRestore expects that a restore which is complete changes nothing, and says so.
func (s *site) repeatRestore(r backup.Request) {
	s.t.Helper()
	if r.Only != "" {
		if again := s.do(r).Restored; again.Partitions+int(again.Bytes) > 0 || !strings.Contains(fmt.Sprint(again.Notes), "before") {
			s.t.Errorf("the second time it has restored %+v", again)
		}
	}
	s.refuses(restoring(r.Backup, "", ""), "would overwrite")
}

func TestWhatARestoreBringsBack(t *testing.T) {
	const odd = "persistent://public/default/50% a+b ü"
	for _, c := range []struct{ from, only, as, to string }{
		{orders, "", "", orders},
		{odd, "", "", odd},
		{orders, "public", "", orders},
		{orders, "public", "acme", "persistent://acme/default/orders"},
		{odd, "public/default", "acme/shop", "persistent://acme/shop/50% a+b ü"},
		{orders, orders, odd, odd},
		{orders, orders, "persistent://acme/shop/old", "persistent://acme/shop/old"},
	} {
		for _, where := range []string{"an empty cluster", "its own cluster"} {
			if c.only == "" && where == "its own cluster" {
				continue
			}
			t.Run(fmt.Sprint(c.only, " as ", c.as, " into ", where), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					s := newSite(t, "a", &storetest.Store{}, deduplicates)
					s.furnish(c.from)
					id, into := s.backUp(), s
					s.publish(c.from, 8, 12)
					if where == "an empty cluster" {
						into = newSite(t, "b", s.objects, deduplicates)
					} else if c.as == "" {
						s.refuses(restoring(id, c.only, ""), "would overwrite")
						s.deleteTopic(c.from)
					}
					into.do(restoring(id, c.only, c.as))
					into.wantFurnished(c.to)
					into.repeatRestore(restoring(id, c.only, c.as))
					into.restart()
					into.want(c.to, 0, 10)
					if into != s || c.as != "" {
						s.want(c.from, 0, 12)
					}
				})
			})
		}
	}
}

func TestAReaderThatIsAheadOfTheBackupSkipsNothing(t *testing.T) {
	for _, only := range []string{"", orders} {
		t.Run("only "+only, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSite(t, "source", &storetest.Store{})
				s.publish(orders, 0, 2)
				id := s.backUp()
				s.publish(orders, 2, 9)
				for round := range 3 {
					p := s.subscribe(orders, "reader")
					_, ids := s.receive(p, time.Second)
					hangUp(p)
					s = newSite(t, fmt.Sprint("restored-", round), s.objects)
					s.do(restoring(id, only, ""))
					s.publish(orders, 10, 20)
					p = s.dial()
					p.Lookup(orders)
					read := brokertest.Subscribing{Topic: orders, Name: "ahead", Id: 1, Transient: true}.Command(p.Id())
					read.Subscribe.StartMessageId = ids[len(ids)-1]
					p.Send(read)
					p.Expect(pulsarpb.BaseCommand_SUCCESS)
					p.Flow(1, 100)
					if got, _ := s.receive(p, time.Second); !slices.Equal(got, numbers(10, 20)) {
						t.Errorf("after restore number %d, a reader at a lost message gets %q", round+1, got)
					}
					hangUp(p)
				}
			})
		})
	}
}

func TestRestoresThatAreRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "a", &storetest.Store{})
		s.publish(orders, 0, 4)
		s.publish(orders+"2", 0, 2)
		id := s.backUp()
		s.deleteTopic(orders)
		s.publish(orders+"2", 2, 3)
		s.refuses(restoring(id, "", ""), "this cluster has "+orders+"2")
		s.refuses(restoring(id, "public", ""), "this cluster has "+orders+"2")
		s.refuses(restoring(id, orders, orders+"2"), "this cluster has "+orders+"2")
		s.refuses(restoring(id, orders+"3", ""), "nothing of that name")
		s.refuses(restoring(id, "public/other", ""), "nothing of that name")
		s.refuses(restoring("../"+id, "", ""), "no such backup")
		if s.list(orders) != nil {
			t.Fatal("a restore that was refused has brought a topic back")
		}
		for _, r := range []backup.Request{restoring(id, "public", "a/b"), restoring(id, orders+"-partition-0", ""), restoring("", "", "")} {
			if _, err := s.Backups.Start(t.Context(), r); err == nil {
				t.Errorf("%+v is taken", r)
			}
		}
		rest := restoring(id, "public", "")
		rest.SkipExisting = true
		if notes := s.do(rest).Restored.Notes; !strings.Contains(fmt.Sprint(notes), orders+"2") {
			t.Errorf("the notes are %q", notes)
		}
		s.want(orders, 0, 4)
		s.want(orders+"2", 0, 3)
	})
}

func TestRestoresFailAtEveryRequest(t *testing.T) {
	atEveryRequest(t, 8, func(t *testing.T, n int, m mishap) bool {
		s := newSite(t, "a", &storetest.Store{})
		s.publish(orders, 0, 5)
		request, other := restoring(s.backUp(), "", ""), newSite(t, "b", s.objects)
		happened := other.at(n, m)
		_, err := other.Backups.Start(t.Context(), request)
		s.must(err)
		brokertest.Elapse(50 * time.Second) // a request that hangs has ended, and the first check has not begun
		did := happened()
		other.restart()
		if job := other.try(request); job.Error != "" && !strings.Contains(job.Error, "already") {
			t.Fatal(job.Error)
		}
		s.deleteTopic(orders)
		s.deleteBackup(request.Backup)
		other.want(orders, 0, 5)
		return did
	})
}

func TestARestoredClusterAndItsSourceLeaveEachOtherWhole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := newSite(t, "source", &storetest.Store{}, offloadsAtOnce)
		source.publish(orders, 0, 7)
		brokertest.Elapse(3 * check)
		id := source.backUp()
		restored := func(uuid, id string) *site {
			s := newSite(t, uuid, source.objects, offloadsAtOnce)
			s.do(restoring(id, "", ""))
			return s
		}
		before, wrecker := source.objects.Keys(archive.ClusterPrefix("source")), restored("wrecker", id)
		wrecker.publish(orders, 100, 107)
		brokertest.Elapse(3 * check)
		wrecker.refuses(backup.Request{Kind: backup.Prune, Backup: id}, "only the cluster that has taken")
		wrecker.deleteTopic(orders)
		wrecker.do(backup.Request{Kind: backup.Prune, OlderThanSeconds: 1})
		if after := source.objects.Keys(archive.ClusterPrefix("source")); !slices.Equal(before, after) || len(source.backups()) != 1 {
			t.Fatalf("the source had %q, and has %q", before, after)
		}

		child := restored("child", id)
		child.publish(orders, 7, 9)
		second := child.backUp()
		grandchild := restored("grandchild", second)
		for s, id := range map[*site]string{source: id, child: second} {
			s.deleteTopic(orders)
			s.deleteBackup(id)
		}
		brokertest.Elapse(3 * time.Hour)
		grandchild.want(orders, 0, 9)

		grandchild.crash()
		for _, s := range []*site{source, child} {
			s.do(backup.Request{Kind: backup.Release, Holder: "grandchild"})
		}
		source.wantNoObjects(archive.LedgersPrefix)
		source.wantNoObjects("holds/")
	})
}
