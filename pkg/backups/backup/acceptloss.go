package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/backups/manifest"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// reopenKey has the topics whose lists have last been changed behind their owners' backs.
const reopenKey = metadata.BackupPrefix + "reopen"

// acceptLoss takes the ledgers of the series that a request names out of their lists, so that readers go on behind them. It first
// looks for every copy again, and drops only what no store and no bookie has.
//
// It changes the lists itself, since a topic may be unable to open without the ledger. An owner that has the old list cannot store
// it over the new one, and is told to open the topic again.
func (s *Service) acceptLoss(ctx context.Context, r *Request, p *progress, result *Result) error {
	named := func(n *need) bool { return slices.Contains(r.Series, n.ledger.Copy.Series) }
	checked, _ := s.check(ctx, named, p) // what it could not read is not certain to be lost
	inv, err := s.readLists(ctx)
	if err != nil {
		return err
	}
	var uncertain []string
	var topics []string
	for _, n := range inv.needs.sorted() {
		at := seriesOf(&n.ledger)
		lost := checked.certain[at]
		switch {
		case !named(n) || checked.whole[at]:
		case lost == nil:
			uncertain = append(uncertain, s.env.State.Describe(n.users[0].list))
		default:
			changed, err := s.dropEverywhere(ctx, n, lost)
			if err != nil {
				return err
			}
			topics = append(topics, changed...)
			result.Dropped = append(result.Dropped, n.losses(s.env.State, lost)...)
		}
	}
	if err := s.reopen(ctx, topics); err != nil {
		return err
	}
	_, _ = s.check(ctx, none, p) // it ends the records; if it fails, the next one does
	if len(uncertain) > 0 {
		return fmt.Errorf("nothing was dropped from %s, because not every store that may have a copy has answered. "+
			"If a store is lost for good, first run: geminga stores move STORE NEW --lost", strings.Join(slices.Compact(uncertain), ", "))
	}
	return nil
}

// dropEverywhere returns the keys of the lists that it has changed.
func (s *Service) dropEverywhere(ctx context.Context, n *need, lost *unrepaired) (keys []string, _ error) {
	for _, u := range n.users {
		if u.entries <= int64(lost.first) {
			continue
		}
		if err := s.env.Metadata.Retry(ctx, func(ctx context.Context) error { return s.drop(ctx, u.list, &n.ledger) }); err != nil {
			return keys, fmt.Errorf("%s: %w", s.env.State.Describe(u.list), err)
		}
		keys = append(keys, u.list)
		s.env.Logger.Warn("a lost ledger was dropped on an operator's request", "of", s.env.State.Describe(u.list), "ledger", n.ledger.ID,
			"entries", u.entries)
	}
	return keys, nil
}

func (s *Service) drop(ctx context.Context, key string, lost *ledgerlist.Ledger) error {
	item, err := s.env.Metadata.Get(ctx, key)
	if err != nil || item.Version == 0 {
		return err
	}
	before, err := s.readList(ctx, item)
	if err != nil {
		return err
	}
	isLost := func(l ledgerlist.Ledger) bool {
		return !l.OnBookies() && l.ID == lost.ID && l.Copy.Series == lost.Copy.Series
	}
	if !slices.ContainsFunc(slices.Collect(manifest.LedgersOf(before)), isLost) {
		return nil
	}
	txn := metadata.Txn{}.If(key, item.Version)
	list := before.Clone()
	switch {
	case s.env.State.ValueOf(key) == keyspace.File:
		_, err = s.env.Metadata.Commit(ctx, txn.Then(metadata.Delete(key)))
		return err
	case s.env.State.ValueOf(key) == keyspace.StateLog:
		// A coordinator's log makes no sense with a hole. It is in a store only until it is first loaded after its restore.
		list.Remove(func(l ledgerlist.Ledger) bool { return !l.OnBookies() })
	case list.Compacted != nil && isLost(list.Compacted.Ledger()):
		list.Compacted = nil
	default:
		list.Remove(isLost)
	}
	value, pages, err := list.Store(key, before)
	if err == nil {
		_, err = s.env.Metadata.Commit(ctx, txn.Then(pages...).Then(metadata.Put(key, value)))
	}
	return err
}

func (s *Service) readList(ctx context.Context, item metadata.Item) (*ledgerlist.Info, error) {
	list, err := ledgerlist.Decode(item.Value)
	if err != nil {
		return nil, err
	}
	pages, err := s.env.Metadata.List(ctx, metadata.LedgerPagePrefix(item.Key))
	if err != nil {
		return nil, err
	}
	return &list, list.AddPages(item.Key, ledgerlist.ValuesOf(pages))
}

func (s *Service) reopen(ctx context.Context, lists []string) error {
	var topics []string
	for _, key := range lists {
		if s.env.State.ValueOf(key) == keyspace.Messages {
			topics = append(topics, s.env.State.Describe(key))
		}
	}
	if len(topics) == 0 {
		return nil
	}
	value, err := json.Marshal(slices.Compact(slices.Sorted(slices.Values(topics))))
	if err != nil {
		return err
	}
	if err := s.put(ctx, reopenKey, value); err != nil {
		return err
	}
	s.reopenHere(value) // before the job ends, as far as this broker can see to it
	return nil
}

// reopenHere blocks.
func (s *Service) reopenHere(value []byte) {
	var topics []string
	_ = json.Unmarshal(value, &topics) // otherwise an owner notices when it next stores the list
	for _, topic := range topics {
		if name, err := naming.ParseTopicName(topic); err == nil {
			s.env.Unload(s.life, name)
		}
	}
}
