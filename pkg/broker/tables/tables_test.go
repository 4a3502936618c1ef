package tables_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/broker/tables"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/storetest"
)

type stage struct {
	*brokertest.Stage
	tables *tables.Service
}

func withTables(t *testing.T, f func(s stage)) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Tables = tables.Options{StoreURL: "s3://b", Address: objectstore.Address{Bucket: "b"}, Store: &storetest.Store{}}
	}, func(g *brokertest.Stage) { f(stage{g, g.Broker.Tables}) })
}

func (s stage) enable(topic string) naming.TopicName {
	d, ctx, name := s.Broker.Services(), s.T.Context(), brokertest.Parse(s.T, topic)
	brokertest.Steps(s.T, d.Topics.CreateTopic(ctx, name), nil,
		d.Policies.EditTopicPolicies(ctx, name, func(p *policy.Policies) { p.Table = new(true) }), nil)
	return name
}

func (s stage) heartbeat(writer string, deleted ...string) adminclient.WriterWork {
	work, err := s.tables.Heartbeat(s.T.Context(), writer, adminclient.WriterReport{IntervalMillis: 1000, Deleted: deleted})
	brokertest.Steps(s.T, err, nil)
	return work
}

func TestWritersShareTheTables(t *testing.T) {
	withTables(t, func(s stage) {
		const count = 40
		for i := range count {
			s.enable(fmt.Sprint("t", i))
		}
		s.heartbeat("a")
		ofB, ofA := len(s.heartbeat("b").Tables), len(s.heartbeat("a").Tables)
		if ofA == 0 || ofB == 0 || ofA+ofB != count {
			t.Errorf("the shares are %d and %d", ofA, ofB)
		}
		brokertest.Elapse(5 * time.Second)
		if got := len(s.heartbeat("b").Tables); got != count {
			t.Errorf("after the other has fallen silent, a writer has %d tables", got)
		}
	})
}

func TestOnlyACommitOnTheCurrentFileOfTheCurrentTableSucceeds(t *testing.T) {
	withTables(t, func(s stage) {
		name, ctx := s.enable("a:b"), s.T.Context()
		table := s.heartbeat("w").Tables[0]
		if want := "s3://b/public/default/a~3Ab/" + table.ID; table.Location != want {
			t.Errorf("the table is in %s, want %s", table.Location, want)
		}
		file := func(n int) string { return fmt.Sprint(table.Location, "/metadata/", n, ".metadata.json") }
		commit := func(base, next string) error {
			return s.tables.Commit(ctx, name, adminclient.TableCommit{ID: table.ID, Base: base, MetadataLocation: next})
		}
		brokertest.Steps(t,
			commit("", file(1)), nil,
			commit("", file(2)), tables.ErrChanged,
			commit(file(1), table.Location+"/metadata/../../x.metadata.json"), tables.ErrBadRequest,
			commit(file(1), ""), tables.ErrBadRequest,
			commit(file(1), file(2)), nil,
			s.tables.Drop(ctx, name), nil,
			commit(file(2), file(3)), tables.ErrNoTable)

		work := s.heartbeat("w")
		if len(work.Tables) != 1 || work.Tables[0].ID == table.ID || len(work.Dropped) != 1 || work.Dropped[0].Location != table.Location {
			t.Fatalf("after a drop the work is %+v", work)
		}
		if err := commit("", file(1)); !errors.Is(err, tables.ErrChanged) {
			t.Errorf("the writer of the dropped table commits to the new one: %v", err)
		}
		if left := s.heartbeat("w", table.ID).Dropped; len(left) > 0 {
			t.Errorf("still dropped: %+v", left)
		}
	})
}

func TestADroppedTableStaysSoWhenARestoreBringsItsRecordBack(t *testing.T) {
	withTables(t, func(s stage) {
		name, ctx := s.enable("t"), s.T.Context()
		table := s.heartbeat("w").Tables[0]
		s.heartbeat("w") // which verifies the record
		saved := s.Cluster.Items("/tables/")[0]
		newest := table.Location + "/metadata/1.metadata.json"
		brokertest.Steps(t,
			s.tables.Commit(ctx, name, adminclient.TableCommit{ID: table.ID, MetadataLocation: newest}), nil,
			s.Broker.Services().Topics.DeleteTopic(ctx, name, true), nil)
		brokertest.Elapse(time.Second)
		s.enable("t")
		s.Cluster.Transact(metadata.Txn{}.Then(metadata.Put(saved.Key, saved.Value)))

		if work := s.heartbeat("w"); len(work.Tables) > 0 && work.Tables[0].ID == table.ID {
			t.Errorf("the writer is given the dropped table: %+v", work)
		}
		work := s.heartbeat("w")
		if len(work.Tables) != 1 || work.Tables[0].ID == table.ID {
			t.Errorf("the restored topic has no new table: %+v", work.Tables)
		}
		brokertest.Elapse(2 * time.Minute)
		if dropped := s.heartbeat("w").Dropped; len(dropped) != 1 || dropped[0].MetadataLocation != newest {
			t.Errorf("the dropped tables are %+v, want one at %s", dropped, newest)
		}
	})
}

func TestOnlyAnUnknownMarkerMakesTheTablesAnothers(t *testing.T) {
	withTables(t, func(s stage) {
		name, ctx := s.enable("t"), s.T.Context()
		table := s.heartbeat("w").Tables[0]
		claim := func(history string, names ...string) adminclient.TableClaim {
			answer, err := s.tables.Claim(ctx, adminclient.TableMarkers{History: history, Names: names})
			brokertest.Steps(t, err, nil)
			return answer
		}
		history := claim("").History
		first := claim(history).Marker
		newest := first
		for range 200 {
			newest = claim(history, newest).Marker
		}
		late := claim(history, newest, ".DS_Store", first, "2-killed.tmp7", newest+".tmp8")
		if late.History != history || !slices.Equal(late.Obsolete, []string{first, "2-killed.tmp7"}) {
			t.Fatalf("temporary files and a marker that was written late give %+v", late)
		}
		if other := claim("of another cluster", "300-unknown"); other.History != history || other.Marker != "" {
			t.Fatalf("the markers of another history give %+v", other)
		}

		forked := claim(history, newest, "201-unknown")
		if forked.History == history || forked.Marker != "" || len(forked.Obsolete) > 0 {
			t.Fatalf("the marker of a clone gives %+v", forked)
		}
		commit := adminclient.TableCommit{ID: table.ID, MetadataLocation: table.Location + "/metadata/1.metadata.json"}
		brokertest.Steps(t,
			s.tables.Commit(ctx, name, commit), tables.ErrRestored,
			s.tables.Drop(ctx, name), nil)
		if work := s.heartbeat("w"); work.Dropped[0].History != history || work.Tables[0].State != adminclient.TableWriting {
			t.Errorf("after a drop on the clone, the work is %+v", work)
		}
	})
}
