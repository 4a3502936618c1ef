package replication

import (
	"maps"
	"slices"
	"time"

	"geminga/pkg/storage/ledger"
)

// Snapshot says that whoever has acknowledged everything up to Local has had everything up to the positions in the other
// clusters.
type Snapshot struct {
	Local  ledger.Position            `json:"local"`
	Remote map[string]ledger.Position `json:"remote"`
	Time   int64                      `json:"time"` // ms
}

// MaxSnapshots is how many a topic keeps for subscriptions that are behind.
const MaxSnapshots = 128

// Snapshots makes and keeps the snapshots of a topic. The exported fields are stored.
//
// A snapshot takes a Request to every other cluster, and a Response from each, which comes behind all the messages that were
// published there up to the position that it names. With two or more others it takes a second round, whose positions do not
// count: the first has named messages of a third cluster too, and only the second shows that those have arrived here.
type Snapshots struct {
	Complete []Snapshot `json:"complete,omitempty"` // oldest first
	// Covered is the topic's last entry when the newest complete snapshot was started.
	Covered ledger.Position `json:"covered,omitzero"`
	// Confirmed has, by subscription, Local of the newest snapshot whose Update all clusters have got.
	Confirmed map[string]ledger.Position `json:"confirmed,omitempty"`
	// Logs has, by cluster, the log that the positions there were taken from. See logs.go.
	Logs map[string]string `json:"logs,omitempty"`

	started map[string]*rounds // by id
}

type rounds struct {
	at      time.Time
	covers  ledger.Position
	peers   []string
	missing []string // in this round
	remote  map[string]ledger.Position
	second  bool
}

// Due reports whether the topic has entries that no snapshot covers. Markers are no entries, so they never cause more markers.
func (s *Snapshots) Due(last ledger.Position) bool { return s.Covered != last }

// Start begins a snapshot. The caller sends a Request to each peer.
func (s *Snapshots) Start(id string, peers []string, last ledger.Position, now time.Time) {
	if s.started == nil {
		s.started = map[string]*rounds{}
	}
	s.started[id] = &rounds{at: now, covers: last, peers: peers, missing: slices.Clone(peers), remote: map[string]ledger.Position{}}
}

// Expire gives up the snapshots that were started before a time, and returns their number.
func (s *Snapshots) Expire(before time.Time) int {
	n := len(s.started)
	maps.DeleteFunc(s.started, func(_ string, r *rounds) bool { return r.at.Before(before) })
	return n - len(s.started)
}

// secondRound makes the id of the second round differ, so that a Response which is sent twice cannot count for both.
const secondRound = "-2"

// Answer takes a Response, when the topic's last entry is last. It returns the id of a further Request to each peer, or "".
func (s *Snapshots) Answer(from string, m Marker, last ledger.Position, now time.Time) (again string) {
	r := s.started[m.Snapshot]
	if r == nil || !slices.Contains(r.missing, from) {
		return ""
	}
	if !r.second {
		r.remote[from] = m.Position
	}
	r.missing = slices.DeleteFunc(r.missing, func(peer string) bool { return peer == from })
	if len(r.missing) > 0 {
		return ""
	}
	delete(s.started, m.Snapshot)
	if len(r.peers) > 1 && !r.second {
		r.second, r.missing = true, slices.Clone(r.peers)
		s.started[m.Snapshot+secondRound] = r
		return m.Snapshot + secondRound
	}
	s.Covered = r.covers
	maps.DeleteFunc(s.started, func(_ string, older *rounds) bool { return older.at.Before(r.at) })
	s.add(Snapshot{Local: last, Remote: r.remote, Time: now.UnixMilli()})
	return ""
}

// add thins the snapshots out where they are closest in time. The oldest stays, since the slowest subscription needs it next.
func (s *Snapshots) add(snapshot Snapshot) {
	if n := len(s.Complete); n > 0 && s.Complete[n-1].Local == snapshot.Local {
		// Entries that arrived during the older one count in its Local only. The other clusters have yet to hear of them.
		for name, confirmed := range s.Confirmed {
			if confirmed == snapshot.Local && s.Differs(snapshot) {
				s.Confirmed[name] = ledger.Earliest
			}
		}
		s.Complete = s.Complete[:n-1]
	}
	all := append(s.Complete, snapshot) //nolint:gocritic // assigned below
	if len(all) > MaxSnapshots {
		gap, drop := func(i int) int64 { return all[i+1].Time - all[i-1].Time }, 1
		for i := 2; i < len(all)-1; i++ {
			if gap(i) < gap(drop) {
				drop = i
			}
		}
		all = slices.Delete(all, drop, drop+1)
	}
	s.Complete = all
}

// Differs reports whether the snapshot that is kept for the same local position has other positions for the other clusters.
func (s *Snapshots) Differs(snapshot Snapshot) bool {
	return slices.ContainsFunc(s.Complete, func(kept Snapshot) bool {
		return kept.Local == snapshot.Local && !maps.Equal(kept.Remote, snapshot.Remote)
	})
}

// Passed returns the newest snapshot that a subscription has passed, unless the other clusters have got its Update.
func (s *Snapshots) Passed(subscription string, acknowledged ledger.Position) (Snapshot, bool) {
	for _, snapshot := range slices.Backward(s.Complete) {
		if !acknowledged.Less(snapshot.Local) {
			confirmed, known := s.Confirmed[subscription]
			return snapshot, !known || confirmed.Less(snapshot.Local)
		}
	}
	return Snapshot{}, false
}

// Confirm notes that all other clusters have got a subscription's Update for a snapshot.
func (s *Snapshots) Confirm(subscription string, local ledger.Position) {
	if s.Confirmed == nil {
		s.Confirmed = map[string]ledger.Position{}
	}
	s.Confirmed[subscription] = local
}

// Keep forgets what none of these subscriptions needs. The newest snapshot stays for subscriptions to come.
func (s *Snapshots) Keep(subscriptions []string) {
	maps.DeleteFunc(s.Confirmed, func(name string, _ ledger.Position) bool { return !slices.Contains(subscriptions, name) })
	if len(s.Confirmed) < len(subscriptions) {
		return
	}
	slowest := ledger.Latest
	for _, p := range s.Confirmed {
		if p.Less(slowest) {
			slowest = p
		}
	}
	for len(s.Complete) > 1 && !slowest.Less(s.Complete[0].Local) {
		s.Complete = slices.Delete(s.Complete, 0, 1)
	}
}
