package model

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/tables"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/testkit/kafkatest"
)

// tableFiles is what a table has in the table store, which no fault of the model touches.
type tableFiles struct {
	id        string
	positions map[string][]int64 // by metadata file, the next offset of each partition
	newest    string
}

// readByTable does what one run of tabled does. Its positions are those of the metadata file that the broker names.
func (w *world) readByTable(t *Topic, r *Reader) {
	c := w.dialKafka()
	defer hangUp(c.Conn)
	info := w.assignedTable(t)
	if w.tables[t] == nil {
		w.tables[t] = &tableFiles{id: info.ID, positions: map[string][]int64{}}
	}
	if info.ID != w.tables[t].id || info.MetadataLocation != w.tables[t].newest {
		w.t.Fatalf("the table %s of %s was at %q, and the broker names %+v", w.tables[t].id, t.Name.Local, w.tables[t].newest, info)
	}
	r.Name = adminclient.TableGroupPrefix + info.ID
	positions := slices.Clone(w.tables[t].positions[info.MetadataLocation])
	for _, p := range t.Partitions {
		if info.MetadataLocation == "" {
			positions = append(positions, w.openPartition(c, p))
		}
		at := r.Places[p.Index]
		got := w.Check(r, p, w.fetchToEnd(c, p, positions[p.Index]))
		w.note("the table of %s gets %v", p.Name.Local, got)
		if len(got) > 0 && got[0].Number < at.Next {
			w.t.Fatalf("the table of %s gets %v twice", p.Name.Local, got[0])
		}
		if n := w.random.IntN(len(got) + 1); n > 0 {
			at.Next, positions[p.Index] = got[n-1].Number+1, got[n-1].Offset+1
		}
		w.holdForTable(c, r, p, positions[p.Index])
		at.BeginHolding(p, got)
	}
	w.commitTable(t, info, positions)
	r.Active = time.Now()
	w.ApplyRules()
}

// assignedTable enables a table, and adopts one that a restore has brought.
func (w *world) assignedTable(t *Topic) adminclient.Table {
	service := w.broker.Tables
	w.must(w.broker.Catalog.Policies.EditTopicPolicies(w.ctx(), t.Name, func(p *policy.Policies) { p.Table = new(true) }))
	_, err := service.Heartbeat(w.ctx(), "writer", adminclient.WriterReport{IntervalMillis: 1000})
	w.must(err)
	info, err := service.Get(w.ctx(), t.Name)
	w.must(err)
	if info.State == adminclient.TableRestored {
		w.note("adopt the table of %s", t.Name.Local)
		w.wantCommit(t, info, tables.ErrRestored)
		w.must(service.Adopt(w.ctx(), t.Name))
	}
	return info
}

func (w *world) holdForTable(c *kafkatest.Client, r *Reader, p *Partition, offset int64) {
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: r.Name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: p.Topic.Name.Local, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.Index, Offset: offset}}},
	}}
	call(w, c, req, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	r.Places[p.Index].Offset = offset
}

// commitTable is followed by the commit of a stale writer.
func (w *world) commitTable(t *Topic, info adminclient.Table, positions []int64) {
	w.tables[t].newest = w.wantCommit(t, info, nil)
	w.tables[t].positions[w.tables[t].newest] = positions
	w.wantCommit(t, info, tables.ErrChanged)
}

// wantCommit offers a new metadata file on top of that in info, and returns its address.
func (w *world) wantCommit(t *Topic, info adminclient.Table, want error) string {
	w.serial++
	file := fmt.Sprint(info.Location, "/metadata/", w.serial, ".metadata.json")
	err := w.broker.Tables.Commit(w.ctx(), t.Name, adminclient.TableCommit{ID: info.ID, Base: info.MetadataLocation, MetadataLocation: file})
	if !errors.Is(err, want) {
		w.t.Fatalf("a commit to the table of %s gives %v, want %v", t.Name.Local, err, want)
	}
	return file
}
