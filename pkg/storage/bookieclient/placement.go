package bookieclient

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"geminga/pkg/storage/ledger"
)

// health ranks groups for new ledgers.
type health uint8

const (
	healthy       health = iota
	unknownHealth        // no recent status
	broken
)

// idleRate is the append rate, in bytes a second, below which a group counts as idle.
const idleRate = 64 << 10

// loadGrade maps an append rate to a logarithmic grade. Rates are seconds old, so an exact comparison would put all new ledgers
// into one group.
func loadGrade(rate uint64) int { return bits.Len64(rate / idleRate) }

// choice is a group, with what place ranks it by.
type choice struct {
	group    ledger.GroupID
	health   health
	avoid    int
	fragile  int
	far      int
	busy     int
	open     int64
	twin     int
	tieBreak int
}

// place ranks the groups for a new ledger: by health, not being avoid, surviving the loss of a bookie, being led in this
// client's rack, append rate, this client's open ledgers, its place among its twins (gather.go), and last by ledger id.
func (c *Client) place(id ledger.ID, avoid ledger.GroupID) []ledger.GroupID {
	v := c.topology.current()
	now := time.Now()
	choices := make([]choice, 0, len(v.ids))
	for i, group := range v.ids {
		g := v.groups[group]
		ch := choice{
			group: group, health: unknownHealth, fragile: g.fragile, busy: loadGrade(g.rate),
			tieBreak: (i + int(uint64(id)%uint64(len(v.ids)))) % len(v.ids),
		}
		switch {
		case g.readOnly, g.heard && g.readyAt.IsZero():
			ch.health = broken // read-only or leaderless
		case !g.readyAt.IsZero():
			ch.health = healthy
		}
		if s := c.streams.get(group); s != nil {
			ch.open = s.open.Load()
			if s.unhealthy(now, g.readyAt) {
				ch.health = broken
			}
		}
		if group == avoid {
			ch.avoid = 1
		}
		if !c.leadsNear(v, group) {
			ch.far = 1
		}
		if c.gathers(now) {
			c.gather(v, &ch)
		}
		choices = append(choices, ch)
	}
	slices.SortFunc(choices, func(a, b choice) int {
		return cmp.Or(cmp.Compare(a.health, b.health), a.avoid-b.avoid, a.fragile-b.fragile, a.far-b.far, a.busy-b.busy,
			cmp.Compare(a.open, b.open), a.twin-b.twin, a.tieBreak-b.tieBreak)
	})
	groups := make([]ledger.GroupID, len(choices))
	for i, ch := range choices {
		groups[i] = ch.group
	}
	return groups
}
