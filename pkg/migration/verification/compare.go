package verification

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"

	"geminga/pkg/remote/client"
	"geminga/pkg/topics/entrycopy"
)

// Entry is one that a reader gets.
type Entry struct {
	client.Entry
	Compacted bool // only compaction has kept it, perhaps without some messages of its batch
}

// Log returns the entries of a partition in their order, and then nil. An entry is valid until the next call.
type Log interface {
	Next(ctx context.Context) (*Entry, error)
}

// Partition is what is known of one beside its logs.
type Partition struct {
	Source, Target string // the clusters' names
	Subscriptions  []Subscription
	// Through is the last entry of the source that is compared. Later ones may be on their way.
	Through Position
	// TargetStart is the first ledger on the target.
	TargetStart int64
	// MaxBody is the target's maxMessageSize if that is below the source's, and else 0.
	MaxBody int
}

// Comparison is that of one partition.
type Comparison struct {
	Partition
	// From is where SourceLog and TargetLog begin.
	From                 Checkpoint
	SourceLog, TargetLog Log
	// SameSchema is asked once for each pair of versions. Either may be client.NoSchema.
	SameSchema func(ctx context.Context, source, target int64) (bool, error)
	// Progress is called now and then with the number of entries since its last call, and with a checkpoint unless there is none.
	Progress func(entries int64, c *Checkpoint)
}

const (
	progressEvery = 1 << 12 // entries, or sooner after
	progressBytes = 32 << 20
	// maxWanted bounds the source's own entries that are waited for. Beyond it they count as missing at once.
	maxWanted = 1 << 20
)

// wanted is an entry of the source that the target has not shown yet.
type wanted struct {
	fingerprint
	label
	changed   bool // the target has another entry in its place
	compacted bool
	rewritten bool // compaction may have changed it
}

// merge is the state of Comparison.Run.
type merge struct {
	*Comparison
	hasher
	result             Result
	reported           Totals   // to Progress
	sourceAt, targetAt Position // the last entries that are done with

	head   *Entry // of the target; nil: it is not read yet, or the log has ended
	headID identity
	ended  bool

	wanted      map[identity]wanted
	early       map[identity]fingerprint // entries of other clusters that the target has shown first
	beforeEarly Position                 // targetAt when early was last empty
	latest      map[string]latest        // by cluster
	schemas     map[[2]int64]bool
}

// Run reads the source up to Through, and the target as far as that takes.
func (c *Comparison) Run(ctx context.Context) (Result, error) {
	m := &merge{
		Comparison: c, hasher: hasher{maphash.MakeSeed()}, result: c.From.Result.clone(), reported: c.From.Result.Totals,
		sourceAt: c.From.Source, targetAt: c.From.Target,
		wanted: map[identity]wanted{}, early: map[identity]fingerprint{}, latest: map[string]latest{}, schemas: map[[2]int64]bool{},
	}
	maps.Copy(m.latest, c.From.Latest)
	for {
		e, err := c.SourceLog.Next(ctx)
		if err != nil {
			return Result{}, err
		}
		if e == nil || c.Through.Before(positionOf(e.Position)) {
			break
		}
		if err := m.take(ctx, e); err != nil {
			return Result{}, err
		}
		if m.result.Entries-m.reported.Entries >= progressEvery || m.result.Bytes-m.reported.Bytes >= progressBytes {
			m.progress()
		}
	}
	if err := m.readTarget(ctx, func() bool { return len(m.wanted) > 0 }); err != nil {
		return Result{}, err
	}
	m.progress()
	m.reportWanted()
	return m.result, nil
}

func (m *merge) progress() {
	entries := m.result.Entries - m.reported.Entries
	m.reported = m.result.Totals
	if c, ok := m.checkpoint(); ok {
		m.Progress(entries, &c)
	} else {
		m.Progress(entries, nil)
	}
}

// take judges an entry of the source, or leaves it in wanted.
func (m *merge) take(ctx context.Context, e *Entry) error {
	m.sourceAt = positionOf(e.Position)
	m.result.Add(Totals{1, int64(messagesIn(&e.Entry)), int64(len(e.Section.Metadata) + len(e.Section.Body))})
	if m.MaxBody > 0 && len(e.Section.Body) > m.MaxBody && e.Metadata.Chunks <= 1 {
		m.result.report(Problem{Kind: TooLarge}, m.sourceAt, labelOf(&e.Entry))
	}
	id, cluster := m.identify(&e.Entry, m.Source, m.Source)
	if id.origin == 0 {
		return m.takeOwn(ctx, e, id)
	}
	if e.Compacted { // package migration sends the compacted view as the source's own, wherever its entries were published
		own := identity{ledger: m.sourceAt.Ledger, entry: m.sourceAt.Entry}
		if err := m.readTargetUpTo(ctx, own); err != nil {
			return err
		}
		if m.head != nil && m.headID == own {
			return m.takeOwn(ctx, e, own)
		}
	}
	return m.takeForeign(ctx, e, id, cluster)
}

// takeForeign takes an entry that the source has got from another cluster.
func (m *merge) takeForeign(ctx context.Context, e *Entry, id identity, cluster string) error {
	if m.isRepeated(cluster, id, e.Metadata.PublishTime) {
		return nil
	}
	w := m.wantedOf(e)
	if found, ok := m.early[id]; ok {
		delete(m.early, id)
		return m.match(ctx, id, w, found)
	}
	m.wanted[id] = w
	return m.readTarget(ctx, func() bool {
		_, waits := m.wanted[id]
		return waits && !m.headIsAhead()
	})
}

// isRepeated reports a second copy of another cluster's entry, which a source without deduplication stores after a lost receipt.
func (m *merge) isRepeated(cluster string, id identity, published uint64) bool {
	at := Position{Ledger: id.ledger, Entry: id.entry}
	last, known := m.latest[cluster]
	if known && at != (Position{}) && !last.At.Before(at) && published <= last.Published {
		return true
	}
	m.latest[cluster] = latest{at, max(published, last.Published)}
	return false
}

func (m *merge) wantedOf(e *Entry) wanted {
	return wanted{
		fingerprint: m.fingerprint(&e.Entry), label: labelOf(&e.Entry),
		compacted: e.Compacted, rewritten: e.Compacted && e.Metadata.Batch,
	}
}

// takeOwn takes an entry that was published on the source.
func (m *merge) takeOwn(ctx context.Context, e *Entry, id identity) error {
	if err := m.readTargetUpTo(ctx, id); err != nil {
		return err
	}
	w := m.wantedOf(e)
	w.rewritten = false // both entries are at hand, so their messages are compared
	switch {
	case m.head != nil && m.headID == id:
		found := m.fingerprint(&m.head.Entry)
		if found.checksum != w.checksum && e.Compacted && hasKeptMessages(&m.head.Entry, &e.Entry) {
			found.checksum = w.checksum
		}
		m.targetAt, m.head = found.at, nil
		return m.match(ctx, id, w, found)
	case e.Metadata.ReplicateTo && !entrycopy.NamesCluster(e.Section.Metadata, m.Target):
		m.result.report(Problem{Kind: NotReplicated, Acknowledged: m.acknowledgedByAll(w)}, w.at, w.label)
	case len(m.wanted) >= maxWanted:
		m.result.report(Problem{Kind: Missing}, w.at, w.label)
	default: // it may have been sent again later
		m.wanted[id] = w
	}
	return nil
}

// headIsAhead reports that the target's next entry is one that the source has yet to show.
func (m *merge) headIsAhead() bool {
	return m.headID.origin == 0 && m.sourceAt.Before(Position{Ledger: m.headID.ledger, Entry: m.headID.entry})
}

// readTargetUpTo stops at the copy of the source's current entry, or where that should be.
func (m *merge) readTargetUpTo(ctx context.Context, id identity) error {
	return m.readTarget(ctx, func() bool { return !m.headIsAhead() && m.headID != id })
}

// readTarget passes the entries of the target for as long as more is true. more may look at headID.
func (m *merge) readTarget(ctx context.Context, more func() bool) (err error) {
	for !m.ended {
		if m.head == nil {
			m.head, err = m.TargetLog.Next(ctx)
			if m.head == nil {
				m.ended = true
				return err
			}
			m.headID, _ = m.identify(&m.head.Entry, m.Target, m.Source)
		}
		if !more() {
			return nil
		}
		if err := m.passHead(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *merge) passHead(ctx context.Context) error {
	head, id, before := m.head, m.headID, m.targetAt
	m.targetAt, m.head = positionOf(head.Position), nil
	if w, ok := m.wanted[id]; ok {
		delete(m.wanted, id)
		return m.match(ctx, id, w, m.fingerprint(&head.Entry))
	}
	if id.origin != 0 {
		if len(m.early) == 0 {
			m.beforeEarly = before
		}
		m.early[id] = m.fingerprint(&head.Entry)
	}
	return nil
}

// match judges an entry of the source by the target's entry of the same identity.
func (m *merge) match(ctx context.Context, id identity, w wanted, found fingerprint) error {
	if w.checksum != found.checksum && !w.rewritten {
		w.changed = true
		m.wanted[id] = w
		return nil
	}
	versions := [2]int64{w.schema, found.schema}
	same, known := m.schemas[versions]
	if !known {
		var err error
		if same, err = m.SameSchema(ctx, w.schema, found.schema); err != nil {
			return err
		}
		m.schemas[versions] = same
	}
	if !same {
		m.result.report(Problem{Kind: OtherSchema}, w.at, w.label)
	}
	for i := range m.Subscriptions {
		if s := &m.Subscriptions[i]; s.hasLost(w.at, found.at, id.origin == 0) {
			m.result.report(Problem{Kind: Passed, Subscription: s.Name}, w.at, w.label)
		}
	}
	return nil
}

// acknowledgedByAll is false for what readers are meant to get: the compacted view, and a topic without subscriptions.
func (m *merge) acknowledgedByAll(w wanted) bool {
	waits := func(s Subscription) bool { return !s.Source.HasAcknowledged(w.at) }
	return !w.compacted && len(m.Subscriptions) > 0 && !slices.ContainsFunc(m.Subscriptions, waits)
}

// reportWanted is called when the target's log has ended.
func (m *merge) reportWanted() {
	inOrder := func(a, b identity) int { return m.wanted[a].at.Compare(m.wanted[b].at) }
	for _, id := range slices.SortedFunc(maps.Keys(m.wanted), inOrder) {
		w, problem := m.wanted[id], Problem{Kind: Missing}
		if w.changed {
			problem.Kind = Changed
		} else if id.origin != 0 {
			problem = Problem{Kind: FromElsewhere, Acknowledged: m.acknowledgedByAll(w)}
		}
		m.result.report(problem, w.at, w.label)
	}
}
