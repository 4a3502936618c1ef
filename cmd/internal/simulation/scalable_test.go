//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"geminga/pkg/frontend/admin/scalableapi"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/model"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

const maxActiveSegments = 3

var (
	reachedSegmentSplit  = newPath("scalable: split a segment")
	reachedSegmentMerge  = newPath("scalable: merge two segments")
	reachedSealed        = newPath("scalable: a producer finds its segment sealed")
	reachedPruned        = newPath("scalable: a segment with records has been pruned")
	reachedKeyInChild    = newPath("scalable: a stream consumer follows a key into a later segment")
	reachedQueue         = newPath("scalable: a queue consumer gets a record")
	reachedScalableTxn   = newPath("scalable: a consumer gets a record of a transaction")
	reachedScalableUndo  = newPath("scalable: restore a topic that has been deleted")
	reachedScalableMoved = newPath("scalable: unload the controller and all segments")
)

// scalableTeam has one scalable topic, which the brokers may also merge and prune by themselves at any time.
type scalableTeam struct {
	*team
	graph scalableapi.Metadata // the last one that it has seen
}

func newScalableTeam(s *run) *scalableTeam {
	w := &scalableTeam{team: newTeamWithoutTopics(s, "green")}
	w.Scalable = &model.Topic{Name: sure(naming.ParseTopicName(fmt.Sprint(w.namespace, "/scalable")))}
	defer w.begin("create a scalable topic")()
	w.requestOnce(http.MethodPut, fmt.Sprint(w.path(), "?numInitialSegments=", 1+w.random.IntN(2)), nil, http.StatusConflict)
	// Idle subscriptions must not expire in a scalable topic.
	w.request(http.MethodPost, adminclient.NamespacePath(w.namespace)+"/subscriptionExpirationTime", 1)
	w.look()
	w.subscribeToAll(true)
	return w
}

func (w *scalableTeam) path() string { return adminclient.ScalablePath(w.Scalable.Name) }

func (w *scalableTeam) work(ctx context.Context) {
	for ctx.Err() == nil {
		w.look()
		w.step()
		time.Sleep(w.between(0, 3*time.Second))
	}
}

func (w *scalableTeam) step() {
	switch t, n := w.Scalable, w.random.IntN(100); {
	case n < 40:
		p := pick(w.actor, w.active()...)
		w.sendInPieces(p, w.newRecords(p, nil, 1)[0], nil, 1)
	case n < 46:
		if txn := w.newTransaction(); txn != nil {
			w.beginByPulsar(w.active(), txn)
		}
	case n < 54:
		w.endTransaction()
	case n < 65:
		w.splitOrMerge()
	case n < 68 && len(t.Readers) < maxReaders:
		w.subscribeToAll(w.oneIn(2))
	case n < 78:
		w.catchUp(pick(w.actor, t.Readers...))
	case n < 88:
		w.readOnce(pick(w.actor, t.Readers...))
	case n < 93:
		w.unload()
	case n < 96:
		w.trim(pick(w.actor, t.Partitions...))
	case n < 99:
		w.changePolicy(t.Partitions[0])
	default:
		w.undoDeletion()
	}
}

func (w *scalableTeam) finish() {
	w.endTransactions()
	w.look()
	w.subscribeToAll(true)
	for _, r := range w.Scalable.Readers {
		w.catchUp(r)
	}
}

func (a *actor) graphOf(topic naming.TopicName) (graph scalableapi.Metadata) {
	a.administer(func(ctx context.Context, c *adminclient.Client) error {
		graph = scalableapi.Metadata{}
		return c.Do(ctx, http.MethodGet, adminclient.ScalablePath(topic), nil, &graph)
	})
	return graph
}

// isSealed reports a segment that takes no more messages.
func (a *actor) isSealed(name naming.TopicName) bool {
	if !name.IsSegment() || a.graphOf(name.Partitioned()).Segments[name.SegmentID()].Active {
		return false
	}
	a.reach(reachedSealed)
	return true
}

// look tells the model of new segments. Nobody may be owed anything in one that has been pruned.
func (w *scalableTeam) look() {
	t := w.Scalable
	w.graph = w.graphOf(t.Name)
	for id, s := range w.graph.Segments {
		t.SetSegment(id, s.HashRange.Start, s.HashRange.End)
	}
	w.ApplyRules()
	for _, p := range t.Partitions {
		if w.exists(p) || len(p.Records) == 0 {
			continue
		}
		w.reach(reachedPruned)
		for _, r := range t.Readers {
			if due := r.Due(p); len(due) > 0 {
				w.Fatalf("%s has been pruned, and the subscription %s has not finished with %v", p.Name.Local, r.Name, due)
			}
		}
	}
}

func (w *scalableTeam) exists(p *model.Partition) bool {
	_, found := w.graph.Segments[int64(p.Index)]
	return found
}

// active returns the segments that take messages, in the order of their hashes.
func (w *scalableTeam) active() (active []*model.Partition) {
	byRange := func(a, b scalableapi.Segment) int { return a.HashRange.Start - b.HashRange.Start }
	for _, s := range slices.SortedFunc(maps.Values(w.graph.Segments), byRange) {
		if s.Active {
			active = append(active, w.Scalable.Partitions[s.SegmentID])
		}
	}
	return active
}

// splitOrMerge makes one attempt, and often does not wait for it. If that fails halfway, the brokers must finish the change.
func (w *scalableTeam) splitOrMerge() {
	active := w.active()
	path, reached := fmt.Sprint(w.path(), "/split/", pick(w.actor, active...).Index), reachedSegmentSplit
	if len(active) >= maxActiveSegments || len(active) > 1 && w.oneIn(2) {
		i := w.random.IntN(len(active) - 1)
		path, reached = fmt.Sprint(w.path(), "/merge/", active[i].Index, "/", active[i+1].Index), reachedSegmentMerge
	}
	c, delay := w.rest(pick(w.actor, w.brokers()...), superuser), w.between(0, 60*time.Millisecond)
	done := inBackground(func() {
		time.Sleep(delay)
		err := c.Do(context.Background(), http.MethodPost, path, nil, nil)
		w.note("%s gives %v", path, err)
		if err == nil {
			w.reach(reached)
		}
	})
	for range w.random.IntN(4) {
		p := pick(w.actor, active...)
		w.sendInPieces(p, w.newRecords(p, nil, 1)[0], nil, 1)
	}
	<-done
}

// unload makes one attempt.
func (w *scalableTeam) unload() {
	ctx, c := context.Background(), w.rest(pick(w.actor, w.brokers()...), superuser)
	if p := pick(w.actor, w.Scalable.Partitions...); w.oneIn(2) {
		w.note("unload %s: %v", p.Name.Local, c.UnloadTopic(ctx, p.Name))
		return
	}
	err := c.Do(ctx, http.MethodPut, adminclient.NamespacePath(w.namespace)+"/unload", nil, nil)
	w.note("unload the namespace: %v", err)
	if err == nil {
		w.reach(reachedScalableMoved)
	}
}

func (w *scalableTeam) undoDeletion() {
	w.endTransactions()
	w.awaitQuiet()
	id := w.takeBackup()
	end := w.begin("delete the scalable topic")
	w.requestOnce(http.MethodDelete, w.path()+"?force=true", nil, http.StatusNotFound)
	end()
	w.runJob(adminclient.BackupRequest{Kind: "restore", Backup: id, Only: w.Scalable.Name.String()}, "exist")
	w.reach(reachedScalableUndo)
}

func (w *scalableTeam) subscribeToAll(stream bool) {
	t, kind := w.Scalable, scalableapi.Queue
	r := t.AddReader(model.Subscription)
	if stream {
		r.Stream, kind = true, scalableapi.Stream
	}
	defer w.begin("create the %s subscription %s", kind, r.Name)()
	w.request(http.MethodPut, w.path()+adminclient.ScalableSubscriptionPath(r.Name)+"?type="+kind, nil)
	w.ApplyRules()
	for _, p := range t.Partitions {
		r.Places[p.Index].BeginHolding(p, nil)
	}
}

// catchUp reads until nothing is due. An open transaction may keep a stream consumer from later segments.
func (w *scalableTeam) catchUp(r *model.Reader) {
	defer w.begin("the subscription %s catches up", r.Name)()
	for behind := true; behind; {
		for _, p := range w.segmentsOf(r) {
			w.readSegment(r, p, true)
		}
		w.look()
		behind = slices.ContainsFunc(w.Scalable.Partitions, func(p *model.Partition) bool { return len(r.Due(p)) > 0 })
		behind = behind && (!r.Stream || len(w.transactions) == 0)
	}
}

func (w *scalableTeam) readOnce(r *model.Reader) {
	defer w.begin("the subscription %s reads a segment", r.Name)()
	if segments := w.segmentsOf(r); len(segments) > 0 {
		w.readSegment(r, pick(w.actor, segments...), false)
	}
}

// segmentsOf returns all segments for a queue consumer, and those that the brokers assign for a stream consumer.
func (w *scalableTeam) segmentsOf(r *model.Reader) (segments []*model.Partition) {
	if !r.Stream {
		return slices.DeleteFunc(slices.Clone(w.Scalable.Partitions), func(p *model.Partition) bool { return !w.exists(p) })
	}
	var assigned []*pulsarpb.ScalableAssignedSegment
	w.retry(func(context.Context) (err error) {
		assigned, err = w.join(r)
		return err
	})
	for _, s := range assigned {
		segments = append(segments, w.Scalable.SetSegment(int64(s.GetSegmentId()), int(s.GetHashStart()), int(s.GetHashEnd())))
	}
	return segments
}

// join returns what the only member of a group has been assigned after a second.
func (w *scalableTeam) join(r *model.Reader) ([]*pulsarpb.ScalableAssignedSegment, error) {
	app := w.anyApplication()
	defer app.Kill()
	c, err := app.connect(pick(w.actor, w.brokers()...).address(pulsarPort))
	if err != nil {
		return nil, err
	}
	answer, err := c.call(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE.Enum(),
		ScalableTopicSubscribe: &pulsarpb.CommandScalableTopicSubscribe{
			RequestId: c.id(), Topic: new(w.Scalable.Name.AsScalable()), Subscription: &r.Name, ConsumerName: new("only"),
			ConsumerId: new(uint64(1)), ConsumerType: pulsarpb.CommandScalableTopicSubscribe_STREAM.Enum(),
		},
	}, nil)
	if err != nil {
		return nil, err
	}
	assignment := answer.GetScalableTopicSubscribeResponse().GetAssignment()
	_ = c.SetDeadline(time.Now().Add(time.Second)) // if that fails, so does the next read
	for cmd, err := c.next(); err == nil; cmd, err = c.next() {
		if update := cmd.ScalableTopicAssignmentUpdate; update != nil {
			assignment = update.Assignment
		}
	}
	return assignment.GetSegments(), nil
}

// readSegment reads to the end, and acknowledges all messages or some. It asks for the latest message, as clients do by default.
func (w *scalableTeam) readSegment(r *model.Reader, p *model.Partition, all bool) {
	app, kind := w.anyApplication(), pulsarpb.CommandSubscribe_Shared
	c := app.pulsar()
	defer app.exit(c.Close)
	if r.Stream {
		kind = pulsarpb.CommandSubscribe_Exclusive
	}
	var k *client.Consumer
	w.retry(func(ctx context.Context) (err error) {
		k, err = c.Subscribe(ctx, client.ConsumerOptions{
			Topics: []string{p.Name.String()}, Subscription: r.Name, Type: kind, StopAtDamage: true,
		})
		if err != nil && w.isPruned(p) {
			return nil
		}
		return err
	})
	if k == nil {
		return
	}
	g := w.newReading(r, p)
	ids, got := w.receiveSegment(g, k)
	if !all {
		ids = ids[:w.random.IntN(len(ids)+1)]
	}
	if len(ids) > 0 {
		w.finishWith(g, k, ids, got[:len(ids)])
	}
}

func (w *scalableTeam) isPruned(p *model.Partition) bool {
	w.look()
	return !w.exists(p)
}

// receiveSegment returns the messages in the order of their first delivery.
func (w *scalableTeam) receiveSegment(g *reading, k *client.Consumer) (ids []client.MessageID, got []*model.Record) {
	for idle := false; !idle || !g.done() || !g.reader.Stream && len(g.missing()) > 0; {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		m, err := k.Receive(ctx)
		cancel()
		idle = err != nil
		if k.Err() != nil && !w.isPruned(g.partition) {
			w.Fatalf("the consumer has ended for good: %v", k.Err())
		}
		if idle {
			continue
		}
		if record := g.addMessage(m); len(g.got) > len(ids) {
			ids, got = append(ids, m.ID), append(got, record)
		}
	}
	for _, record := range got {
		if record.Txn != nil && record.Txn.End != nil {
			w.reach(reachedScalableTxn)
		}
		if !g.reader.Stream {
			w.reach(reachedQueue)
		}
	}
	if g.reader.Stream && w.CheckOrderOfKeys(g.reader, g.partition, g.check()) {
		w.reach(reachedKeyInChild)
	}
	return ids, got
}

// finishWith often acknowledges as stream consumers do: cumulatively, and without a receipt.
func (w *scalableTeam) finishWith(g *reading, k *client.Consumer, ids []client.MessageID, records []*model.Record) {
	at, confirmed := g.reader.Places[g.partition.Index], false
	if g.reader.Stream && w.oneIn(2) {
		w.note("it acknowledges all up to %v", records[len(records)-1])
		k.AckCumulative(ids[len(ids)-1])
		time.Sleep(200 * time.Millisecond) // the client groups acknowledgements
	} else {
		confirmed = g.acknowledge(k, ids, records)
	}
	for _, record := range records {
		w.finishedFor[finish{g.reader, record}], at.Finished[record] = confirmed, true
		if g.reader.Stream {
			at.Next = max(at.Next, record.Number+1)
		}
	}
}

// partsOf returns a topic's partitions, or the segments of one in the domain topic://.
func (a *actor) partsOf(t adminclient.Topic) (parts []naming.TopicName) {
	if t.Name.Domain != naming.Scalable {
		return t.Parts()
	}
	for id, s := range a.graphOf(t.Name).Segments {
		parts = append(parts, t.Name.WithSegment(s.HashRange.Start, s.HashRange.End, id))
	}
	return parts
}
