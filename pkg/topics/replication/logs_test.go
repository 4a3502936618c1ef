package replication

import (
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
)

func TestASealOpensOnlyInItsLog(t *testing.T) {
	for _, p := range []ledger.Position{{Ledger: 1, Entry: -1}, {Ledger: 12, Entry: 7}, {Ledger: idMask, Entry: 1 << 40}} {
		sealed := Seal(p, "1798307822315")
		if got, ok := Unseal(sealed, "1798307822315"); !ok || got != p || int64(sealed.Ledger) < 0 || !p.Less(sealed) {
			t.Errorf("%v is sealed as %v, and comes back as %v", p, sealed, got)
		}
		for _, foreign := range []ledger.Position{p, Seal(p, "1798307822316")} {
			if got, ok := Unseal(foreign, "1798307822315"); ok || got != ledger.Earliest {
				t.Errorf("%v counts as %v", foreign, got)
			}
		}
	}
}

func TestSnapshotsForgetThePositionsOfALogThatIsGone(t *testing.T) {
	there, here := ledger.Position{Ledger: 5, Entry: 19}, ledger.Position{Ledger: 2, Entry: 19}
	for _, c := range []struct {
		name    string
		event   func(*Snapshots) bool
		forgets bool
	}{
		{"the same log", func(s *Snapshots) bool { return s.SetLog("west", "first") }, false},
		{"another log", func(s *Snapshots) bool { return s.SetLog("west", "second") }, true},
		{"a later entry", func(s *Snapshots) bool { return s.Stored("west", ledger.Position{Ledger: 5, Entry: 20}) }, false},
		{"a position that is used again", func(s *Snapshots) bool { return s.Stored("west", there) }, true},
	} {
		var s Snapshots
		s.SetLog("west", "first")
		s.Start("id", []string{"west", "north"}, here, time.Now())
		for _, id := range []string{"id", "id" + secondRound} {
			s.Answer("west", Marker{Snapshot: id, Position: Seal(there, "w")}, here, time.Now())
			s.Answer("north", Marker{Snapshot: id, Position: there}, here, time.Now())
		}
		s.Confirm("billing", here)
		forgot := c.event(&s)
		snapshot, due := s.Passed("billing", here)
		if forgot != c.forgets || due != c.forgets || s.Due(here) != c.forgets ||
			(snapshot.Remote["west"] == ledger.Earliest) != c.forgets {
			t.Errorf("%s: forgot %t, an update is due %t: %+v", c.name, forgot, due, snapshot)
		}
		if snapshot.Remote["north"] != there {
			t.Errorf("%s: north's position is lost", c.name)
		}
	}
}

func TestTooManySkipsCoverAllOfThem(t *testing.T) {
	p := NewPassed()
	at := func(entry int) ledger.Position { return ledger.Position{Ledger: 1, Entry: ledger.EntryID(entry)} }
	for i := range 3 * maxSkipped {
		p.Skip(Range{at(10 * i), at(10*i + 1)})
	}
	first, last := p.Skipped[0], p.Skipped[maxSkipped-1]
	if len(p.Skipped) != maxSkipped || first != (Range{at(0), at(20*maxSkipped + 1)}) || last.Through != at(30*maxSkipped-9) {
		t.Errorf("%v", p.Skipped)
	}
}
