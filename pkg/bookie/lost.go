package bookie

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geminga/pkg/ledger"
)

// errAlone: a group has no other replica that could help a damaged one.
var errAlone = errors.New("there is no other replica (\"bookied salvage\" says what can be saved when the bookie is stopped)")

// lostNamed is how many stretches of lost entries are named one by one.
const lostNamed = 8

// lostEntries puts into words which entries are unreadable here, and were not found with any other replica. Nil: there are
// none.
func lostEntries(lacks []lack, unnamed *coverage) *string {
	lost := map[ledger.ID][]stretch{}
	for id, gaps := range unnamed.gaps {
		lost[id] = slices.Clone(gaps)
	}
	for i := range lacks {
		for _, n := range lacks[i].needs {
			lost[n.ledger] = append(lost[n.ledger], stretch{n.run.first, n.run.end()})
		}
	}
	type part struct {
		id ledger.ID
		stretch
	}
	var all []part
	entries := int64(0)
	for id, list := range lost {
		for _, s := range list {
			all = append(all, part{id, s})
			entries += int64(s.last - s.first + 1)
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b part) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.first, b.first)) })
	var names []string
	for _, p := range all[:min(len(all), lostNamed)] {
		names = append(names, fmt.Sprintf("%d:%d-%d", p.id, p.first, p.last))
	}
	if len(all) > lostNamed {
		names = append(names, "…")
	}
	out := fmt.Sprintf("%d entries cannot be read, and no other replica has them: %s", entries, strings.Join(names, ", "))
	return &out
}

// loss is what is lost, as far as is known.
type loss struct {
	what  string
	since time.Time // all others have said so
}

// now is the loss as it was found just now; nil: there is none.
func (l *loss) now(what *string) *loss {
	switch {
	case what == nil:
		return nil
	case l != nil && l.what == *what:
		return l
	}
	return &loss{*what, time.Now()}
}

// anew is the loss when somebody could not be asked just now.
func (l *loss) anew() *loss {
	if l == nil {
		return nil
	}
	return &loss{l.what, time.Now()}
}

// hopes says whether entries that no replica has may be there yet. The disk of the last one that has them may read nothing for a
// while, and that replica may be on its way out: it forgets them when the others do not wait for them any more.
func (g *group) hopes() bool {
	l := g.fill.lost.Load()
	return l != nil && time.Since(l.since) < g.opts.lostAfter
}

// unreadable says what of a replica cannot be read, as far as it is known and nobody else can help; empty: nothing.
func (g *group) unreadable() string {
	if l := g.fill.lost.Load(); l != nil {
		return l.what
	}
	if g.rotten.Load() && len(g.others()) == 0 {
		return "the index is damaged"
	}
	return ""
}

// unreadable returns what cannot be read of the replicas that are here, and nobody else can help with.
func (gs *groups) unreadable() (errs []error) {
	for _, g := range gs.all() {
		if s := g.unreadable(); s != "" {
			errs = append(errs, fmt.Errorf("%w: group %d: %s", ledger.ErrUnreadable, g.id, s))
		}
	}
	gs.mu.RLock()
	defer gs.mu.RUnlock()
	for id, s := range gs.slots {
		if s.state == stopped {
			errs = append(errs, fmt.Errorf("%w: group %d cannot be opened: %w", ledger.ErrUnreadable, id, s.cause))
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errs
}

// Unreadable returns nil unless entries of a group are known to be damaged or missing here, and no other replica has them, or
// there is none. Everything else is served meanwhile.
func (b *Bookie) Unreadable() error { return errors.Join(b.groups.unreadable()...) }
