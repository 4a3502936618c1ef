package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// damagedPrefix has a key for each series that is damaged and could not be repaired. Its value lists the losses.
const damagedPrefix = metadata.BackupPrefix + "damaged/"

// maxDamaged bounds those keys when a whole store is lost. A check finds the others again once some are settled.
const maxDamaged = 1000

func damagedKey(s seriesAt) string { return damagedPrefix + metadata.Escape(s.String()) }

func decodeLosses(item metadata.Item) (losses []manifest.Loss) {
	_ = json.Unmarshal(item.Value, &losses) // the next check writes it again
	return losses
}

// recorded returns the series that are known to be damaged, by their keys.
func (s *Service) recorded(ctx context.Context) (map[string]metadata.Item, error) {
	items, err := s.env.Metadata.List(ctx, damagedPrefix)
	byKey := map[string]metadata.Item{}
	for _, item := range items {
		byKey[item.Key] = item
	}
	return byKey, err
}

// Checked is what a check has found.
type Checked struct {
	Read     int `json:"read"`     // ledgers that it has read
	Repaired int `json:"repaired"` // of those

	losses map[seriesAt][]manifest.Loss
	// certain are the losses for which every copy has been asked.
	certain map[seriesAt]*unrepaired
	whole   map[seriesAt]bool
}

func (c *Checked) missing() (all []manifest.Loss) {
	for _, losses := range c.losses {
		all = append(all, losses...)
	}
	manifest.SortLosses(all)
	return all
}

// checker reads series, repairs them, and records those that stay damaged.
type checker struct {
	service  *Service
	repairer *repairer
	recorded map[string]metadata.Item

	mu sync.Mutex
	Checked
	errs []error
}

func (s *Service) newChecker(ctx context.Context, state *tiering.State, p *progress) (c *checker, err error) {
	c = &checker{service: s, repairer: s.newRepairer(ctx, state, p.add)}
	c.losses, c.certain, c.whole = map[seriesAt][]manifest.Loss{}, map[seriesAt]*unrepaired{}, map[seriesAt]bool{}
	c.recorded, err = s.recorded(ctx)
	return c, err
}

const repairsAtOnce = 8

// examineAll reads series of one store.
func (c *checker) examineAll(ctx context.Context, p *tiering.Place, all []*need) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	jobs.Some(len(all), repairsAtOnce, func(i int) {
		if ctx.Err() != nil {
			return
		}
		if _, err := c.examine(ctx, p, all[i]); err != nil && c.service.env.Stores.Probe(ctx, p.Name) != nil {
			cancel(err)
		}
	})
	if err := context.Cause(ctx); err != nil {
		c.fail(err)
	}
}

// examine reads and repairs one series, and returns what it has found in it. An error says that the outcome is not known.
func (c *checker) examine(ctx context.Context, p *tiering.Place, n *need) (*archive.Damage, error) {
	found, err := c.repairer.makeWhole(ctx, p, n)
	if err = c.settle(ctx, n, found, err); err != nil {
		err = fmt.Errorf("ledger %d of %s: %w", n.ledger.ID, c.service.env.State.Describe(n.users[0].list), err)
		c.fail(err)
	}
	return found, err
}

func (c *checker) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.errs = append(c.errs, err)
}

func (c *checker) err() error { return jobs.JoinFirstErrors(c.errs) }

// settle takes the outcome of makeWhole.
func (c *checker) settle(ctx context.Context, n *need, found *archive.Damage, err error) error {
	at := seriesOf(&n.ledger)
	lost, stays := errors.AsType[*unrepaired](err)
	if err != nil && !stays {
		if found != nil {
			c.service.Suspect(n.ledger) // a write that has failed may have left wrong bytes, which no listing shows
		}
		return err
	}
	c.mu.Lock()
	c.Read++
	c.whole[at] = !stays
	if found != nil && !stays {
		c.Repaired++
	}
	c.mu.Unlock()
	if stays {
		return c.record(ctx, n, lost)
	}
	if found != nil {
		c.service.repaired.Add(1)
		c.service.env.Logger.Warn("damaged or missing objects were replaced from another copy", "store", at.store,
			"of", c.service.env.State.Describe(n.users[0].list), "found", found)
	}
	if _, known := c.recorded[damagedKey(at)]; known && c.coversRecord(n) {
		return c.forget(ctx, damagedKey(at))
	}
	return nil
}

// coversRecord is false for a backup that has only the intact beginning of a damaged series.
func (c *checker) coversRecord(n *need) bool {
	return !slices.ContainsFunc(decodeLosses(c.recorded[damagedKey(seriesOf(&n.ledger))]), func(loss manifest.Loss) bool {
		return loss.Entries > n.ledger.Entries
	})
}

// record notes a loss. Who else misses the series is read after the damage was found, so that a series which has merely been
// collected meanwhile raises no alarm.
func (c *checker) record(ctx context.Context, n *need, lost *unrepaired) error {
	at := seriesOf(&n.ledger)
	known, err := c.repairer.copies()
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.losses[at] = n.losses(c.service.env.State, lost)
	if lost.doubt == nil {
		c.certain[at] = lost
	}
	before, recorded := c.recorded[damagedKey(at)]
	full := len(c.recorded) >= maxDamaged || len(c.losses) > maxDamaged
	c.mu.Unlock()
	if known.needs[at] == nil || full && !recorded {
		return nil
	}
	value, err := json.Marshal(known.needs[at].losses(c.service.env.State, lost))
	if err != nil || string(value) == string(before.Value) {
		return err
	}
	if !recorded {
		c.service.env.Logger.Error("objects are damaged or missing, and could not be replaced", "store", at.store,
			"of", c.service.env.State.Describe(n.users[0].list), "reason", lost)
	}
	_, err = c.service.env.Metadata.Commit(ctx, metadata.Txn{}.Then(metadata.Put(damagedKey(at), value)))
	return err
}

func (c *checker) forget(ctx context.Context, key string) error {
	_, err := c.service.env.Metadata.Commit(ctx, metadata.Txn{}.Then(metadata.Delete(key)))
	return err
}

// check looks for every series that the cluster needs in the listings of its stores. It reads those that are incomplete there, are
// suspected or are recorded as damaged, and those for which also is true.
func (s *Service) check(ctx context.Context, also func(*need) bool, p *progress) (*Checked, error) {
	p.begin(step{text: "listing the objects"})
	suspects := s.takeSuspects()
	inv, err := s.readInventory(ctx)
	if err != nil {
		return &Checked{}, err
	}
	return s.checkInventory(ctx, inv, func(n *need) bool { return also(n) || suspects[seriesOf(&n.ledger)] }, p)
}

// checkRoutinely is check without the older backups, unless damage is known. Their manifests would cost most of its time, and the
// background verification reads them too.
func (s *Service) checkRoutinely(ctx context.Context) error {
	if len(s.knownLosses()) > 0 || len(s.KnownStatus().DamagedBackups) > 0 {
		_, err := s.check(ctx, none, &progress{})
		return err
	}
	inv, err := s.readNewest(ctx, 1)
	if err == nil {
		inv.partial = true
		_, err = s.checkInventory(ctx, inv, none, &progress{})
	}
	return err
}

func (s *Service) checkInventory(ctx context.Context, inv *inventory, suspect func(*need) bool, p *progress) (*Checked, error) {
	c, err := s.newChecker(ctx, inv.state, p)
	if err != nil {
		return &Checked{}, err
	}
	byStore := map[string][]*need{}
	for _, n := range inv.needs.sorted() {
		byStore[n.ledger.Copy.Store] = append(byStore[n.ledger.Copy.Store], n)
	}
	for _, name := range slices.Sorted(maps.Keys(byStore)) {
		if err := c.checkStore(ctx, name, byStore[name], p, suspect); err != nil {
			c.fail(fmt.Errorf("the store %q: %w", name, err))
		}
	}
	seconds := slices.DeleteFunc(s.secondCopiesOf(inv), func(n *need) bool { return !suspect(n) })
	if err := s.writeSecondCopies(ctx, inv.state, seconds, none, p); err != nil {
		c.fail(err)
	}
	c.forgetUnneeded(ctx, inv)
	err = errors.Join(inv.unread, c.err())
	return &c.Checked, errors.Join(err, s.editStatus(ctx, func(st *Status) {
		st.Checked, st.CheckError = time.Now(), textOf(err)
		st.noteInventory(inv)
	}))
}

func none(*need) bool { return false }

func isAmong(losses []manifest.Loss) func(*need) bool {
	series := map[string]bool{}
	for _, loss := range losses {
		series[loss.Series] = true
	}
	return func(n *need) bool { return series[n.ledger.Copy.Series] }
}

func (c *checker) checkStore(ctx context.Context, name string, all []*need, p *progress, suspect func(*need) bool) error {
	place, err := c.service.env.Stores.Recognize(ctx, name)
	if err != nil {
		return err
	}
	if err := renewHolds(ctx, place, all); err != nil {
		c.fail(err)
	}
	listing, err := listAll(ctx, place, ledgersOf(all))
	if err != nil {
		return err
	}
	var bytes int64
	var doubtful []*need
	for _, n := range all {
		if _, known := c.recorded[damagedKey(seriesOf(&n.ledger))]; known || suspect(n) || listing.Check(&n.ledger) != nil {
			doubtful = append(doubtful, n)
			bytes += n.ledger.Bytes
			c.narrowRecord(n)
		}
	}
	p.begin(step{fmt.Sprintf("reading in the store %q", name), bytes, true})
	c.examineAll(ctx, place, doubtful)
	return nil
}

// narrowRecord lets a series count as whole if it has all that is still needed of it.
func (c *checker) narrowRecord(n *need) {
	if item, known := c.recorded[damagedKey(seriesOf(&n.ledger))]; known && !c.coversRecord(n) {
		item.Value = nil
		c.recorded[item.Key] = item
	}
}

func ledgersOf(all []*need) []ledgerlist.Ledger {
	ledgers := make([]ledgerlist.Ledger, len(all))
	for i, n := range all {
		ledgers[i] = n.ledger
	}
	return ledgers
}

// forgetUnneeded ends the records of series whose topics and backups are gone.
func (c *checker) forgetUnneeded(ctx context.Context, inv *inventory) {
	if inv.partial || inv.unread != nil {
		return
	}
	unneeded := maps.Clone(c.recorded)
	for at := range inv.needs {
		delete(unneeded, damagedKey(at))
	}
	for key := range unneeded {
		if err := c.forget(ctx, key); err != nil {
			c.fail(err)
		}
	}
}

// Suspect has the next check read a series, and begins that soon. It does not block.
func (s *Service) Suspect(l ledgerlist.Ledger) {
	at := seriesOf(&l)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, recorded := s.mu.damaged[damagedKey(at)]; recorded || len(s.mu.suspects) >= maxDamaged {
		return
	}
	s.mu.suspects[at] = true
	select {
	case s.suspected <- struct{}{}:
	default:
	}
}

func (s *Service) takeSuspects() map[seriesAt]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	suspects := s.mu.suspects
	s.mu.suspects = map[seriesAt]bool{}
	return suspects
}
