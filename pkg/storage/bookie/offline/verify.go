package offline

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
)

// Damage is a place in a data directory whose bytes are not what was written.
type Damage struct {
	File    string          `json:"file"`              // relative path
	Group   ledger.GroupID  `json:"group"`             // 0: unknown, or the metadata group
	Index   uint64          `json:"index"`             // in the group's log; 0: unknown
	Segment uint64          `json:"segment,omitempty"` // of the journal
	Offset  int64           `json:"offset"`            // in the file
	Ledger  *ledger.ID      `json:"ledger,omitempty"`
	Entry   *ledger.EntryID `json:"entry,omitempty"`
	Reason  string          `json:"reason"`
	// Superseded marks harmless damage: the record has a newer copy, or its entries are deleted.
	Superseded bool `json:"superseded,omitempty"`
}

// DamageOf converts what the journal has found.
func DamageOf(c *journal.CorruptError) Damage {
	return Damage{
		File: SegmentFile(c.Segment), Group: ledger.GroupID(c.Group), Index: c.Index, Segment: c.Segment,
		Offset: c.Offset, Reason: c.Reason,
	}
}

// Torn is a write that a crash interrupted. It was never acknowledged, and the next start discards it.
type Torn struct {
	Segment uint64 `json:"segment"`
	Offset  int64  `json:"offset"`
}

// VerifyReport is what Verify found.
type VerifyReport struct {
	Clean          bool     `json:"clean"` // all damage is superseded, if there is any
	Segments       int      `json:"segments"`
	Batches        int      `json:"batches"`
	Records        int      `json:"records"`      // entries of group logs, in the journal
	Entries        int      `json:"entries"`      // of ledgers
	Bytes          int64    `json:"bytes"`        // payload of the entries of ledgers
	Metadata       int      `json:"metadataLogs"` // entries of the metadata group's log
	Snapshots      int      `json:"metadataSnapshots"`
	GroupSnapshots int      `json:"ledgerGroupSnapshots"`
	Torn           []Torn   `json:"torn"`
	Damage         []Damage `json:"damage"`
}

// Verify reports checksum errors, which Open has collected, and records that a log or an index refers to but are missing.
func (d *Dir) Verify(ctx context.Context) (*VerifyReport, error) {
	r := &VerifyReport{Entries: d.entries.Entries, Bytes: d.entries.bytes, Torn: []Torn{}, Damage: []Damage{}}
	for _, s := range d.Segments() {
		if s.State == journal.SegmentUnused || s.State == journal.SegmentSpare {
			continue
		}
		r.Segments++
		r.Batches += s.Batches
		r.Records += s.Entries
		if s.TornAt > 0 {
			r.Torn = append(r.Torn, Torn{s.Number, s.TornAt})
		}
	}
	for _, c := range d.Journal.Damage() {
		r.Damage = append(r.Damage, DamageOf(&c))
	}
	r.Damage = append(r.Damage, d.damage...)
	inJournal, all := len(r.Damage), liveRecords{}
	for _, g := range d.Journal.Groups() {
		r.lostRecords(&g)
		if err := d.verifySnapshots(g, r); err != nil {
			return nil, err
		}
		var err error
		all[ledger.GroupID(g.ID)], err = d.verifyIndex(ctx, g, r)
		if err != nil {
			return nil, err
		}
	}
	d.markSuperseded(r.Damage[:inJournal], all)
	if d.meta != nil {
		if err := d.meta.verify(r); err != nil {
			return nil, err
		}
	}
	r.Clean = !slices.ContainsFunc(r.Damage, func(d Damage) bool { return !d.Superseded })
	return r, nil
}

// liveRecords holds the live records of each group. A nil set means that they are unknown, or one is missing.
type liveRecords map[ledger.GroupID]runindex.IndexSet

func (d *Dir) markSuperseded(damage []Damage, all liveRecords) {
	hides := d.hidesLiveRecord(damage, all)
	for i := range damage {
		x := &damage[i]
		x.Superseded = x.Index == 0 && !hides || x.Index > 0 && d.superseded(x, all)
	}
}

// superseded reports whether damage is in an old copy of a record, or in a dead record.
func (d *Dir) superseded(x *Damage, all liveRecords) bool {
	need, here := all[x.Group]
	if !here { // the group has left this bookie
		return true
	}
	p, held := d.Journal.Place(uint32(x.Group), x.Index)
	if held && (p.Segment != x.Segment || x.Offset < p.Offset || x.Offset >= p.Offset+int64(p.Length)) {
		return true
	}
	return need != nil && !need.Has(x.Index)
}

// hidesLiveRecord reports whether damage that names no group may have hit something that a group needs.
func (d *Dir) hidesLiveRecord(damage []Damage, all liveRecords) bool {
	damaged, ended := d.damagedSegments(damage)
	if len(damaged) == 0 {
		return false
	}
	if !ended || d.Journal.Unsure() {
		return true
	}
	for id, need := range all {
		lost := need == nil
		d.Journal.EachRecord(uint32(id), func(h journal.RecordInfo) bool {
			lost = lost || need.Has(h.Index) && (h.Damaged || damaged[h.Place.Segment] && d.Journal.Check(uint32(id), h.Index) != nil)
			return !lost
		})
		if lost {
			return true
		}
	}
	return false
}

// damagedSegments returns the segments with damage that names no record, and whether all of them are sealed.
func (d *Dir) damagedSegments(damage []Damage) (damaged map[uint64]bool, ended bool) {
	damaged = map[uint64]bool{}
	for i := range damage {
		if damage[i].Index == 0 {
			damaged[damage[i].Segment] = true
		}
	}
	n := 0
	for _, s := range d.Segments() {
		if damaged[s.Number] && s.Ended {
			n++
		}
	}
	return damaged, n == len(damaged)
}

// verifySnapshots checks a group's snapshots and their layers, and that they reach the start of the log.
func (d *Dir) verifySnapshots(g journal.GroupInfo, r *VerifyReport) error {
	id := ledger.GroupID(g.ID)
	snaps, err := d.snapshots(id)
	if err != nil {
		return err
	}
	bad := func(name string, index uint64, reason string) {
		r.Damage = append(r.Damage, Damage{
			File: filepath.Join(groupstate.SnapshotsDir, fmt.Sprint(id), name), Group: id, Index: index, Reason: reason,
		})
	}
	newest, _ := snaps.Newest()
	if gap := d.gap(g, newest.Index); gap != "" && len(snaps.Damaged()) == 0 {
		bad("", g.First, gap)
	}
	n, err := snaps.Verify(bad)
	r.GroupSnapshots += n
	return err
}

// lostRecords adds a log's damage unless it is listed already. Its segment may be missing or recycled.
func (r *VerifyReport) lostRecords(g *journal.GroupInfo) {
	var why *journal.CorruptError
	if !errors.As(g.Damage, &why) || why.Segment != 0 && slices.ContainsFunc(r.Damage, func(d Damage) bool {
		return d.Segment == why.Segment && d.Offset == why.Offset &&
			(d.Index == 0 || d.Group == ledger.GroupID(g.ID) && d.Index == why.Index)
	}) {
		return
	}
	r.Damage = append(r.Damage, Damage{
		File: "journal", Group: ledger.GroupID(g.ID), Index: why.Index, Segment: why.Segment, Offset: why.Offset, Reason: why.Reason,
	})
}

// verifyIndex reports indexed entries that are not in the journal, and returns the group's live records.
func (d *Dir) verifyIndex(ctx context.Context, g journal.GroupInfo, r *VerifyReport) (runindex.IndexSet, error) {
	a, err := d.apply(ctx, g)
	if err != nil || a.Err != nil { // the unapplied records may delete ledgers
		return nil, err
	}
	here, need := runindex.IndexSet{}, runindex.IndexSet{}
	d.Journal.EachRecord(g.ID, func(h journal.RecordInfo) bool {
		here.Add(h.Index)
		if h.InLog {
			need.Add(h.Index)
		}
		return true
	})
	type gap struct {
		ledger      ledger.ID
		first, last ledger.EntryID
		index       uint64
	}
	var gaps []gap
	err = a.fsm.View().Each(0, func(id ledger.ID, run runindex.Run) error {
		need.Add(run.Index)
		n := len(gaps)
		switch {
		case here.Has(run.Index):
		case n > 0 && gaps[n-1].ledger == id && gaps[n-1].last+1 == run.First:
			gaps[n-1].last = run.End()
		default:
			gaps = append(gaps, gap{id, run.First, run.End(), run.Index})
		}
		return nil
	})
	for _, x := range gaps {
		r.Damage = append(r.Damage, Damage{
			File: "journal", Group: a.Group, Index: x.index, Ledger: &x.ledger, Entry: &x.first,
			Reason: fmt.Sprintf("entries %d to %d are not here: a segment is gone, or they were not fetched yet", x.first, x.last),
		})
	}
	switch {
	case errors.Is(err, fault.ErrDamaged): // verifySnapshots has named the layer
		return nil, nil
	case len(gaps) > 0:
		return nil, err
	}
	return need, err
}

// SegmentFile names a segment in reports.
func SegmentFile(n uint64) string { return filepath.Join("journal", journal.SegmentName(n)) }

// EntryCheck verifies the checksums of the ledger entries in journal records.
type EntryCheck struct {
	Entries int
	bytes   int64
	Report  func(Damage)
}

// Visit checks a record that is intact in the journal. Any damage in it happened earlier, on the network or in memory.
func (c *EntryCheck) Visit(group uint32, rec *journal.Record, p journal.Place) error {
	if raft.LogType(rec.Type) != raft.LogCommand {
		return nil
	}
	d := Damage{File: SegmentFile(p.Segment), Group: ledger.GroupID(group), Index: rec.Index, Segment: p.Segment}
	for rest := rec.Data; len(rest) > 0; {
		d.Offset = p.DataOffset() + int64(len(rec.Data)-len(rest))
		cmd, tail, err := ledger.NextCommand(rest)
		if err != nil {
			d.Reason = err.Error()
			c.Report(d)
			return nil //nolint:nilerr // damage is what is looked for
		}
		if cmd.Op == ledger.OpAppend {
			end := p.DataOffset() + int64(len(rec.Data)-len(tail))
			c.body(&cmd, d, end-int64(len(cmd.Body)))
		}
		rest = tail
	}
	return nil
}

// VisitCopy checks a pruned or fetched record.
func (c *EntryCheck) VisitCopy(group uint32, k *journal.RecordCopy, p journal.Place) error {
	d := Damage{File: SegmentFile(p.Segment), Group: ledger.GroupID(group), Index: k.Index, Segment: p.Segment}
	pieces := k.Pieces
	if len(pieces) == 0 {
		pieces = []journal.Piece{{Length: uint32(len(k.Data))}}
	}
	off := p.DataOffset()
	data := k.Data
	for _, piece := range pieces {
		body := data[:piece.Length]
		data, off = data[piece.Length:], off+int64(piece.Length)
		if cmd, ok := groupstate.CommandIn(body); ok {
			body = cmd.Body
		}
		for len(body) > 0 {
			d.Offset = off - int64(len(body))
			body, d.Reason, _ = c.next(body)
			if d.Reason != "" {
				c.Report(d)
			}
		}
	}
	return nil
}

// body walks the entries of an append command; off is where its body begins in the segment.
func (c *EntryCheck) body(cmd *ledger.Command, d Damage, off int64) {
	report := func(entry ledger.EntryID, off int64, format string, args ...any) {
		d.Ledger, d.Entry, d.Offset, d.Reason = new(cmd.Ledger), &entry, off, fmt.Sprintf(format, args...)
		c.Report(d)
	}
	body := cmd.Body
	for i := range cmd.Count {
		entry, at := cmd.First+ledger.EntryID(i), off+int64(len(cmd.Body)-len(body))
		rest, damage, ok := c.next(body)
		if damage != "" {
			report(entry, at, "%s", damage)
		}
		if !ok {
			return
		}
		body = rest
	}
	if len(body) > 0 {
		report(cmd.First+ledger.EntryID(cmd.Count)-1, off+int64(len(cmd.Body)-len(body)),
			"%d bytes after the last entry of a command", len(body))
	}
}

// next checks and counts the first entry of body. It returns false if the following ones cannot be found.
func (c *EntryCheck) next(body []byte) (rest []byte, damage string, ok bool) {
	payload, crc, rest, ok := ledger.CutEntry(body)
	if !ok {
		return nil, "broken frame of an entry", false
	}
	if got := ledger.Checksum(payload); got != crc {
		damage = fmt.Sprintf("checksum of the entry is %08x, expected %08x", got, crc)
	}
	c.Entries++
	c.bytes += int64(len(payload))
	return rest, damage, true
}
