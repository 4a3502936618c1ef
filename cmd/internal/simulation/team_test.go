//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/model"
	"geminga/pkg/remote/adminclient"
)

const maxTopics, maxReaders = 2, 4

// team uses a tenant of its own, one step after the other, beside the model of what its readers are owed. Each step is a short run of
// an application in any zone, and goes on until it has a result, however long a fault lasts.
type team struct {
	*actor
	model.Model
	namespace    naming.NamespaceName
	transactions []*model.Transaction // those that are open
	serial       int
	commits      map[*model.Place]commit
	finishedFor  map[finish]bool
	compacted    map[*model.Topic]bool // by an administrator
	workers      map[*model.Reader]*workers
	tables       map[*model.Topic]*tableFiles
}

// step is something that a team does to one of its partitions, or to the topic of that.
type step struct {
	weight int
	run    func(w *team, p *model.Partition)
}

var steps = []step{
	{30, (*team).produce},
	{4, (*team).produceInChunks},
	{28, (*team).read},
	{5, (*team).beginTransaction},
	{7, func(w *team, _ *model.Partition) { w.endTransaction() }},
	{4, (*team).searchTime},
	{5, func(w *team, p *model.Partition) { w.move(p.Name) }},
	{4, (*team).trim},
	{3, (*team).compact},
	{3, (*team).changePolicy},
	{2, (*team).deleteSome},
	{3, func(w *team, _ *model.Partition) { w.addTopic() }},
	{1, (*team).deleteAndCreateAgain},
	{1, func(w *team, _ *model.Partition) { w.takeBackup() }},
	{1, (*team).undoDeletion},
	{3, (*team).readByFailingWorkers},
	{3, (*team).readByTable},
}

func newTeam(s *run, name string) *team {
	w := newTeamWithoutTopics(s, name)
	w.addTopic()
	return w
}

func newTeamWithoutTopics(s *run, name string) *team {
	w := &team{actor: s.newActor(name), namespace: naming.NamespaceName{Tenant: name, Namespace: "apps"}}
	w.commits, w.finishedFor, w.compacted = map[*model.Place]commit{}, map[finish]bool{}, map[*model.Topic]bool{}
	w.workers = map[*model.Reader]*workers{}
	w.tables = map[*model.Topic]*tableFiles{}
	w.Model = model.Model{Test: w.actor, OffsetsRetention: s.offsetsRetention(), FetchHold: s.fetchHold()}
	w.createNamespace(w.namespace)
	// Without this, a message that a Pulsar producer sends again could be stored twice. The streams do without.
	w.request(http.MethodPost, adminclient.NamespacePath(w.namespace)+"/deduplication", true)
	return w
}

func (w *team) work(ctx context.Context) {
	for ctx.Err() == nil {
		w.step()
		time.Sleep(w.between(0, 3*time.Second))
	}
}

func (w *team) step() {
	total := 0
	for _, s := range steps {
		total += s.weight
	}
	n := w.random.IntN(total)
	i := slices.IndexFunc(steps, func(s step) bool {
		n -= s.weight
		return n < 0
	})
	w.ApplyRules()
	steps[i].run(w, pick(w.actor, pick(w.actor, w.Topics...).Partitions...))
}

// finish has every reader, and a new one of each protocol, read to the end.
func (w *team) finish() {
	w.endTransactions()
	for _, t := range w.Topics {
		t.AddReader(model.OwnOffsets)
		t.AddReader(model.Subscription)
		for _, r := range t.Readers {
			w.readWith(t, r)
		}
	}
}

func (w *team) anyApplication() *application { return w.newApplication(pick(w.actor, w.zones...)) }

func (w *team) addTopic() {
	if len(w.Topics) < maxTopics {
		w.Topics = append(w.Topics, w.createTopic(fmt.Sprint(w.name, len(w.Topics))))
	}
}

func restTopic(t *model.Topic) adminclient.Topic {
	return adminclient.Topic{Name: t.Name, Partitions: len(t.Partitions)}
}

func (w *team) createTopic(local string) *model.Topic {
	t := &model.Topic{Name: sure(naming.ParseTopicName(fmt.Sprint(w.namespace, "/", local))), ByKafka: w.oneIn(2)}
	for range 1 + w.random.IntN(2) {
		t.AddPartition()
	}
	if t.ByKafka {
		w.createByKafka(t)
		if w.oneIn(2) {
			w.moveFromKafka(t)
		}
		return t
	}
	defer w.begin("create %s with %d partitions by Pulsar's REST API", local, len(t.Partitions))()
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.CreateTopic(ctx, restTopic(t)) },
		http.StatusConflict)
	return t
}

var reachedRecreate = newPath("team: delete a topic and create it again")

// deleteAndCreateAgain gives the new topic's readers the names of the old ones, of which nothing may be left.
func (w *team) deleteAndCreateAgain(p *model.Partition) {
	t := p.Topic
	w.deleteTopic(t)
	w.Topics[slices.Index(w.Topics, t)] = w.createTopic(t.Name.Local)
	w.reach(reachedRecreate)
}

func (w *team) deleteTopic(t *model.Topic) {
	w.endTransactions()
	w.awaitQuiet() // or a send that a cut has held back could reach the next topic of this name
	time.Sleep(w.between(0, quiet))
	defer w.begin("delete %s", t.Name.Local)()
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.DeleteTopic(ctx, restTopic(t), true) },
		http.StatusNotFound)
}

// newRecords returns some that have not been sent.
func (w *team) newRecords(p *model.Partition, txn *model.Transaction, most int) (records []*model.Record) {
	for range 1 + w.random.IntN(most) {
		w.serial++
		r := &model.Record{Value: fmt.Sprintf("%s%05d", w.name, w.serial), Offset: -1, Txn: txn, Stored: time.Now()}
		r.Timestamp, r.Published = time.Now().UnixMilli(), time.Now().UnixMilli()
		if p.Topic.Compacts || !w.oneIn(4) {
			r.Key = pick(w.actor, p.Keys...)
		}
		records = append(records, r)
	}
	return records
}

func (w *team) produce(p *model.Partition) {
	if w.oneIn(2) {
		w.produceByKafka(p)
	} else {
		w.produceByPulsar(p)
	}
}

// newTransaction returns nil if enough are open.
func (w *team) newTransaction() *model.Transaction {
	if len(w.transactions) == 2 {
		return nil
	}
	w.serial++
	txn := &model.Transaction{Name: fmt.Sprint(w.name, "-txn", w.serial)}
	w.transactions = append(w.transactions, txn)
	return txn
}

func (w *team) beginTransaction(p *model.Partition) {
	txn := w.newTransaction()
	if txn == nil {
		return
	}
	if w.oneIn(2) {
		w.beginByKafka(p.Topic, txn)
	} else {
		w.beginByPulsar(p.Topic.Partitions, txn)
	}
}

// endTransaction leaves the outcome to the transaction's End, which may not learn it.
func (w *team) endTransaction() {
	if len(w.transactions) == 0 {
		return
	}
	txn, commit := pick(w.actor, w.transactions...), !w.oneIn(3)
	w.transactions = slices.DeleteFunc(w.transactions, func(other *model.Transaction) bool { return other == txn })
	defer w.begin("end %s; by a commit: %t", txn.Name, commit)()
	txn.End(commit)
}

func (w *team) endTransactions() {
	for len(w.transactions) > 0 {
		w.endTransaction()
	}
}

func (w *team) read(p *model.Partition) {
	t := p.Topic
	if len(t.Readers) == 0 || len(t.Readers) < maxReaders && w.oneIn(3) {
		kind := pick(w.actor, model.Subscription, model.Subscription, model.Group, model.Assigned, model.ShareGroup, model.OwnOffsets)
		r := t.AddReader(kind)
		r.ByKey = r.Kind == model.Subscription && w.oneIn(2)
		if r.Kind == model.ShareGroup {
			r.Name += "-share" // a group keeps its type after its topic has been deleted
		}
	}
	w.readWith(t, pick(w.actor, t.Readers...))
}

func (w *team) readWith(t *model.Topic, r *model.Reader) {
	defer w.begin("the %s %s reads", r.Kind, r.Name)()
	switch {
	case r.ByKey:
		w.readByKey(t, r)
	case r.Kind == model.Subscription:
		w.readByPulsar(t, r)
	case r.Fails:
		w.workers[r].finishAll(t)
	case r.Kind == model.Table:
		w.writeTable(t, r)
	case r.Kind == model.ShareGroup:
		w.readByShareGroup(t, r)
	default:
		w.readByKafka(t, r)
	}
}

// reading is what one run of a reader has got from one partition. After a reconnect it may get records again.
type reading struct {
	*team
	reader    *model.Reader
	partition *model.Partition
	got       []model.Delivered
	seen      map[*model.Record]bool
	furthest  int // the highest number among them
	// search is set for a reader that has searched by time, and says which records it has asked for.
	search func(*model.Record) bool
}

func (w *team) newReading(r *model.Reader, p *model.Partition) *reading {
	return &reading{team: w, reader: r, partition: p, seen: map[*model.Record]bool{}, furthest: -1}
}

func (w *team) newSearch(kind model.ReaderKind, p *model.Partition, wanted func(*model.Record) bool) *reading {
	g := w.newReading(model.Searcher(kind, p, wanted), p)
	g.search = wanted
	return g
}

func (g *reading) add(d model.Delivered) *model.Record {
	record := g.Identify(g.reader, g.partition, d)
	g.LearnOffset(g.partition, record, d.Offset)
	if !g.seen[record] {
		g.seen[record], g.got, g.furthest = true, append(g.got, d), max(g.furthest, record.Number)
	}
	return record
}

// missing returns the records that are due and have not come.
func (g *reading) missing() []*model.Record {
	g.ApplyRules()
	if g.search != nil { // nothing holds its records, so the rules go on taking them
		g.reader = model.Searcher(g.reader.Kind, g.partition, g.search)
	}
	return slices.DeleteFunc(g.reader.Due(g.partition), func(r *model.Record) bool { return g.seen[r] })
}

// done reports that a reader which gets records in order has nothing more to wait for. If it has skipped one, check fails.
func (g *reading) done() bool {
	missing := g.missing()
	return len(missing) == 0 || missing[0].Number < g.furthest
}

func (g *reading) check() []*model.Record {
	g.note("it has got %v from %s", g.got, g.partition.Name.Local)
	return g.Check(g.reader, g.partition, g.got)
}

var (
	reachedCompacted = newPath("team: a reader finds that compaction has taken a record")
	reachedExpired   = newPath("team: a reader finds that retention or a TTL has taken a record")
	reachedTruncate  = newPath("team: truncate a partition")
)

// noteRemoved proves that the rules which the model allows do act.
func (g *reading) noteRemoved() {
	for _, r := range g.partition.Records[g.reader.Places[g.partition.Index].Next:] {
		switch {
		case r.Number > g.furthest || g.seen[r] || !r.Is(model.Committed):
		case r.Hidden && g.partition.Topic.Compacts:
			g.reach(reachedCompacted)
		case !r.Hidden:
			g.reach(reachedExpired)
		}
	}
}

func (w *team) trim(p *model.Partition) {
	defer w.begin("trim %s", p.Name.Local)()
	w.request(http.MethodPost, adminclient.TopicPath(p.Name)+"/trim", nil, http.StatusNotFound)
}

// compact is an administrator's, as for a table view. Only with cleanup.policy=compact may it take anything from Kafka's readers.
func (w *team) compact(p *model.Partition) {
	defer w.begin("compact %s", p.Name.Local)()
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.Compact(ctx, p.Name) },
		http.StatusNotFound, http.StatusConflict)
	w.administer(func(ctx context.Context, c *adminclient.Client) error {
		state, err := c.Compaction(ctx, p.Name)
		if err == nil && state.Status == "RUNNING" {
			return fmt.Errorf("the compaction of %s is running", p.Name.Local)
		}
		return err
	}, http.StatusNotFound)
	p.CompactedBefore = len(p.Records)
	w.compacted[p.Topic] = true
	if p.Topic.Compacts {
		p.Compact(func(*model.Record) bool { return true })
	}
}

// setPolicy stores a policy, or removes it if the value is nil. The old rules apply until that is known to have happened.
func (w *team) setPolicy(path string, value any) {
	if value == nil {
		w.requestOnce(http.MethodDelete, path, nil)
	} else {
		w.requestOnce(http.MethodPost, path, value)
	}
	w.ApplyRules()
}

func retentionPolicy(d time.Duration) any {
	switch d {
	case 0:
		return nil
	case model.ForEver:
		return policy.Retention{Minutes: -1, MB: -1}
	}
	return policy.Retention{Minutes: int32(d.Minutes()), MB: -1}
}

func (w *team) changePolicy(p *model.Partition) {
	t, retention := p.Topic, pick(w.actor, 0, 4*w.unit, model.ForEver, model.ForEver)
	switch path := adminclient.TopicPath(t.Name); {
	case w.oneIn(3):
		defer w.begin("set the retention of the namespace to %v", retention)()
		w.setPolicy(adminclient.NamespacePath(w.namespace)+"/retention", retentionPolicy(retention))
		w.NamespaceRetention = retention
	case !t.ByKafka && w.oneIn(2):
		defer w.begin("set the retention of %s to %v", t.Name.Local, retention)()
		w.setPolicy(path+"/retention", retentionPolicy(retention))
		t.Retention = retention
	default:
		ttl := pick(w.actor, 0, 3*w.unit, 6*w.unit)
		defer w.begin("set the TTL of %s to %v", t.Name.Local, ttl)()
		w.expireAfter(t, ttl)
	}
	w.ApplyRules()
}

// expireAfter sets a TTL, or a quota that evicts a backlog by its age, which acts the same.
func (w *team) expireAfter(t *model.Topic, ttl time.Duration) {
	path, seconds := adminclient.TopicPath(t.Name), int32(ttl.Seconds())
	var quota any
	if ttl == 3*w.unit && w.oneIn(2) { // a quota must be below the retention
		w.note("it is a quota")
		quota, seconds = policy.BacklogQuota{Seconds: seconds, Action: policy.EvictBacklog}, 0
	}
	if ttl > 0 && (t.TTL == 0 || ttl < t.TTL) {
		t.TTL = ttl
	}
	w.setPolicy(fmt.Sprint(path, "/messageTTL?messageTTL=", seconds), struct{}{})
	w.setPolicy(path+"/backlogQuota?backlogQuotaType="+policy.QuotaOfAge, quota)
	t.TTL = ttl
}

func (w *team) deleteSome(p *model.Partition) {
	if len(p.Records) == 0 {
		return
	}
	if r := pick(w.actor, p.Records...); r.Offset >= 0 && !p.Topic.Compacts {
		w.deleteRecords(p, r)
		p.Remove(r.Number, false)
		return
	}
	defer w.begin("truncate %s", p.Name.Local)()
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.TruncateTopic(ctx, p.Name) }, http.StatusNotFound)
	p.Remove(len(p.Records), true)
	w.reach(reachedTruncate)
}

// searchTime has a new reader begin at the time of some record.
func (w *team) searchTime(p *model.Partition) {
	if len(p.Records) == 0 {
		return
	}
	if r := pick(w.actor, p.Records...); w.oneIn(2) {
		w.searchByKafka(p, r.Timestamp)
	} else {
		w.searchByPulsar(p, r.Published)
	}
}
