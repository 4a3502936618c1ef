package txnstate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/sys/recordcodec"
)

// finishDelay is how long the record of a finish may wait for another change, with which it is stored at no cost.
const finishDelay = time.Second

// Coordinator holds the transactions of one log.
type Coordinator struct {
	index  int
	opts   Options
	random func() uint64

	serial       uint64                  // the last one given
	transactions map[uint64]*transaction // that have not finished
	byProducer   map[int64]*transaction  // Kafka's among them
	producers    map[string]*producer
	producerIDs  map[int64]*producer
	outcomes     outcomes
	finishes     int // since it was loaded

	openOf, producersOf tally

	changes  recordcodec.Codec
	urgent   bool // changes holds more than finishes
	decided  []Transaction
	due      time.Time // of a timeout or of the finishes
	sweepDue time.Time // of the producers
}

type transaction struct {
	Transaction
	has     map[Participant]bool
	begunOn time.Time // see Caller.Connected; not stored
	// acksNew tells by the name of a subscription whether anything new is acknowledged, in any topic. It is not stored.
	acksNew map[string]bool
}

// tally counts by role.
type tally map[string]int

func (t tally) add(role string, n int) {
	t[role] += n
	if t[role] == 0 {
		delete(t, role)
	}
}

// New returns the empty coordinator of a number. random makes producer ids.
func New(index int, opts Options, random func() uint64) *Coordinator {
	opts.EnsureDefaults()
	return &Coordinator{
		index: index, opts: opts, random: random, transactions: map[uint64]*transaction{}, byProducer: map[int64]*transaction{},
		producers: map[string]*producer{}, producerIDs: map[int64]*producer{}, outcomes: outcomes{}, openOf: tally{},
		producersOf: tally{},
	}
}

func (c *Coordinator) begin(t Transaction) (*transaction, error) {
	if most := c.opts.MaxOpen; most > 0 && c.openOf[t.Owner] >= most {
		return nil, fmt.Errorf("%w: the role has %d open on this coordinator (maxActiveTransactionsPerCoordinator)", ErrLimit, most)
	}
	t.Serial = c.serial + 1
	c.change(&begun{t})
	c.due = earlier(c.due, t.Deadline)
	return c.transactions[t.Serial], nil
}

// checkMembers takes nil for a transaction that has not begun.
func checkMembers(t *transaction, members []Member) error {
	n := 0
	if t != nil {
		n = len(t.Members)
	}
	for _, m := range members {
		if m.Topic == "" || max(len(m.Topic), len(m.Name), len(m.Alias)) > MaxName {
			return ErrBadName
		}
		if t == nil || !t.has[m.Participant] {
			n++
		}
	}
	if n > MaxParticipants {
		return fmt.Errorf("%w: a transaction has at most %d partitions, subscriptions and groups", ErrLimit, MaxParticipants)
	}
	return nil
}

func (c *Coordinator) add(t *transaction, members []Member) {
	for _, m := range members {
		if !t.has[m.Participant] {
			c.change(&added{t.Serial, m})
		}
	}
}

func (c *Coordinator) decide(t *transaction, commit bool, cause Cause, markerEpoch int16) {
	c.change(&decided{t.Serial, commit, cause, markerEpoch})
	c.decided = append(c.decided, t.Transaction)
}

// abort ends an open transaction that its client has not asked to end.
func (c *Coordinator) abort(now time.Time, t *transaction, cause Cause) {
	if t.IsKafka() {
		c.endEpoch(now, c.producers[t.TransactionalID], false, cause)
	} else {
		c.decide(t, false, cause, 0)
	}
}

// Decided returns the transactions that have been decided since the last call, or before Resume. Once the changes are stored,
// the caller tells their participants, and calls Finish.
func (c *Coordinator) Decided() []Transaction {
	all := c.decided
	c.decided = nil
	return all
}

// Finish says that all participants of a decided transaction have ended it.
func (c *Coordinator) Finish(now time.Time, serial uint64) {
	t := c.transactions[serial]
	if t == nil || t.Status == Open {
		return
	}
	urgent := c.urgent
	c.change(&finished{serial})
	c.urgent, c.due = urgent, earlier(c.due, now.Add(finishDelay))
	c.finishes++
	if c.finishes%pruneEvery == 0 {
		c.outcomes.prune(now, c.serial)
	}
}

// Due returns when Tick must be called next; zero: never.
func (c *Coordinator) Due() time.Time { return earlier(c.due, c.sweepDue) }

// Tick aborts the transactions whose time is up, and forgets the transactional ids that are no longer used.
func (c *Coordinator) Tick(now time.Time) {
	c.due, c.urgent = time.Time{}, true
	var late []*transaction
	for _, t := range c.transactions {
		switch {
		case t.Status != Open:
		case now.Before(t.Deadline):
			c.due = earlier(c.due, t.Deadline)
		default:
			late = append(late, t)
		}
	}
	slices.SortFunc(late, func(a, b *transaction) int { return cmp.Compare(a.Serial, b.Serial) })
	for _, t := range late {
		c.abort(now, t, ByTimeout)
	}
	if !c.sweepDue.IsZero() && !now.Before(c.sweepDue) {
		c.expireProducers(now)
	}
}

// Resume takes up the ends that were under way, and the timeouts, after the last Apply.
func (c *Coordinator) Resume(now time.Time) {
	for _, t := range inOrder(c.transactions) {
		if t.Status != Open {
			c.decided = append(c.decided, t.Transaction)
		}
	}
	c.outcomes.prune(now, c.serial)
	c.sweepDue = now
	c.Tick(now)
}

// serialsAfterBackup is more than a coordinator gives out between a backup and its loss.
const serialsAfterBackup = 1 << 40

// ResumeRestored is Resume for a log that has come from a backup. Clients may have gone on after the backup, and what they did then
// is lost. So none of them may go on with a transaction, and no serial number that one may hold is given again.
func (c *Coordinator) ResumeRestored(now time.Time) {
	c.Resume(now)
	for _, t := range inOrder(c.transactions) {
		if t.Status == Open {
			c.abort(now, t, ByAdmin)
		}
	}
	for _, p := range inOrder(c.producers) {
		next := *p
		next.current, next.previous, next.last = c.newProducer(), NoProducer(), Empty
		c.put(now, next)
	}
	c.change(&counter{c.serial + serialsAfterBackup})
}

// earlier takes the zero time for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// inOrder returns the values of a map by key, so that the same calls always have the same effects.
func inOrder[K cmp.Ordered, V any](m map[K]V) []V {
	out := make([]V, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[k])
	}
	return out
}
