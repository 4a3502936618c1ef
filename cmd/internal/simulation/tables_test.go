//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/model"
	"geminga/pkg/remote/adminclient"
)

// tableWriter is the name of the only one, so that it is given all tables.
const tableWriter = "writer"

var (
	reachedTableResume = newPath("tables: one goes on from the positions in its metadata file")
	reachedTableStale  = newPath("tables: a stale writer is refused")
	reachedTableRace   = newPath("tables: two writers commit at once")
	reachedTableAdopt  = newPath("tables: adopt one in a restored cluster")
)

// tableFiles is what a table has in the table store, which no fault touches.
type tableFiles struct {
	id, newest string
	positions  []int64 // in the newest metadata file: the next offset of each partition, or -1
	generation int     // of the cluster that has written it
}

func (w *team) readByTable(p *model.Partition) {
	t := p.Topic
	i := slices.IndexFunc(t.Readers, func(r *model.Reader) bool { return r.Kind == model.Table })
	if i < 0 {
		i = len(t.Readers)
		t.AddReader(model.Table)
		w.alterConfig(t, kadm.AlterConfig{Name: policy.ConfigTable, Value: new("true")})
	}
	w.readWith(t, t.Readers[i])
}

func (w *team) alterConfig(t *model.Topic, change kadm.AlterConfig) {
	defer w.begin("change the config %s of %s", change.Name, t.Name.Local)()
	w.administerByKafka(func(ctx context.Context, c *kadm.Client) error {
		answers, err := c.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, kafkaName(t.Name))
		for _, answer := range answers {
			err = errors.Join(err, answer.Err)
		}
		return err
	})
}

// writeTable does what one run of tabled does. Its positions are those of the metadata file that the brokers name.
func (w *team) writeTable(t *model.Topic, r *model.Reader) {
	info := w.assignedTable(t)
	files := w.tables[t]
	if info.ID != files.id || info.MetadataLocation != files.newest {
		w.Fatalf("the table %s of %s was at %q, and the brokers name %+v", files.id, t.Name.Local, files.newest, info)
	}
	r.Name = adminclient.TableGroupPrefix + info.ID
	var readings []*reading
	from := map[int32]kgo.Offset{}
	for i, p := range t.Partitions {
		readings, from[p.Index] = append(readings, w.newReading(r, p)), kgo.NewOffset().AtStart()
		if files.positions[i] >= 0 {
			from[p.Index] = kgo.NewOffset().At(files.positions[i])
		}
	}
	app := w.anyApplication()
	c := app.consumer(kgo.ClientID(adminclient.TableClientID), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{kafkaName(t.Name): from}))
	defer app.exit(c.Close)
	w.fetchToEnd(c, readings...)
	finished := map[*model.Partition]*model.Record{}
	for i, g := range readings {
		at, got := r.Places[i], g.check()
		if len(got) > 0 && got[0].Offset < files.positions[i] {
			w.Fatalf("the table of %s gets %v twice", g.partition.Name.Local, got[0])
		}
		if len(got) > 0 && files.positions[i] >= 0 {
			w.reach(reachedTableResume)
		}
		if n := w.random.IntN(len(got) + 1); n > 0 {
			at.Next, files.positions[i], finished[g.partition] = got[n-1].Number+1, got[n-1].Offset+1, got[n-1]
		}
	}
	files.newest = w.commitTable(t, info)
	w.commitOffsets(c, r, finished)
}

// assignedTable sends heartbeats until the writer is given the table. It adopts one that a restore has brought.
func (w *team) assignedTable(t *model.Topic) (info adminclient.Table) {
	w.administer(func(ctx context.Context, c *adminclient.Client) error {
		work, err := c.ReportTableWriter(ctx, tableWriter, adminclient.WriterReport{IntervalMillis: time.Minute.Milliseconds()})
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(work.Tables, func(table adminclient.Table) bool { return table.Topic == t.Name.String() }); i >= 0 {
			info = work.Tables[i]
			if slices.ContainsFunc(work.Dropped, func(d adminclient.DroppedTable) bool { return d.ID == info.ID }) {
				w.Fatalf("the writer is told to write the table %s of %s, and to delete its files", info.ID, t.Name.Local)
			}
			return nil
		}
		info, err = c.Table(ctx, t.Name)
		if err == nil && info.State == adminclient.TableRestored {
			w.adoptTable(t, info)
		}
		return fmt.Errorf("the writer is not given the table, which is %q: %v", info.State, err)
	})
	switch files := w.tables[t]; {
	case files == nil:
		w.tables[t] = &tableFiles{id: info.ID, positions: slices.Repeat([]int64{-1}, len(t.Partitions)), generation: w.generation}
	case files.generation != w.generation:
		w.Fatalf("a restored cluster writes the table of %s, which nobody has adopted", t.Name.Local)
	}
	return info
}

func (w *team) adoptTable(t *model.Topic, info adminclient.Table) {
	files := w.tables[t]
	if files == nil || files.generation == w.generation {
		w.Fatalf("the brokers take the table of %s for that of another cluster: %+v", t.Name.Local, info)
	}
	w.wantRefusal(t, info)
	w.note("adopt the table of %s", t.Name.Local)
	w.administer(func(ctx context.Context, c *adminclient.Client) error { return c.AdoptTable(ctx, t.Name) })
	files.generation = w.generation
	w.reach(reachedTableAdopt)
}

// nextCommit offers a new metadata file on top of that in info.
func (w *team) nextCommit(info adminclient.Table) adminclient.TableCommit {
	w.serial++
	file := fmt.Sprint(info.Location, "/metadata/", w.serial, ".metadata.json")
	return adminclient.TableCommit{ID: info.ID, Base: info.MetadataLocation, MetadataLocation: file}
}

// commitTable has one or two writers offer files with the same positions, until one of those is the current one. It returns that.
func (w *team) commitTable(t *model.Topic, info adminclient.Table) (current string) {
	commits := []adminclient.TableCommit{w.nextCommit(info), w.nextCommit(info)}[:1+w.random.IntN(2)]
	for current = info.MetadataLocation; current == info.MetadataLocation; {
		errs := make([]error, len(commits))
		var writers []func()
		for i, commit := range commits {
			c := w.rest(pick(w.actor, w.brokers()...), superuser)
			writers = append(writers, func() { errs[i] = c.CommitTable(context.Background(), t.Name, commit) })
		}
		<-each(writers, func(commit func()) { commit() })
		w.note("the commits to the table give %v", errs)
		time.Sleep(w.between(0, time.Second))
		w.administer(func(ctx context.Context, c *adminclient.Client) error {
			now, err := c.Table(ctx, t.Name)
			current = now.MetadataLocation
			return err
		})
		for i, commit := range commits {
			if errs[i] == nil && current != commit.MetadataLocation {
				w.Fatalf("the commit of %s has succeeded, and the table is at %s", commit.MetadataLocation, current)
			}
		}
	}
	if !slices.ContainsFunc(commits, func(c adminclient.TableCommit) bool { return c.MetadataLocation == current }) {
		w.Fatalf("the table of %s has gone from %q to %q, which no writer has offered on top of that", t.Name.Local, info.MetadataLocation, current)
	}
	if len(commits) > 1 {
		w.reach(reachedTableRace)
	}
	w.wantRefusal(t, info)
	w.reach(reachedTableStale)
	return current
}

func (w *team) wantRefusal(t *model.Topic, info adminclient.Table) {
	commit := w.nextCommit(info)
	w.administer(func(ctx context.Context, c *adminclient.Client) error {
		err := c.CommitTable(ctx, t.Name, commit)
		if err == nil {
			w.Fatalf("the table of %s takes a commit on top of %+v", t.Name.Local, info)
		}
		return err
	}, http.StatusConflict)
}
