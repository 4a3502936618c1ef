package replication

import (
	"hash/crc32"

	"geminga/pkg/storage/ledger"
)

// A position means something only in the log that it was taken from. A cluster that is set up anew counts its ledgers from the
// start, so the positions in the other clusters' snapshots would name messages that nobody has consumed. Both ends guard against
// that, since either may be a Pulsar: the cluster that names a position seals it, and the one that keeps it notes the log.

// The bits of a sealed ledger id: a flag, a checksum of the log's name, and the id itself.
const (
	sealedFlag = 1 << 62
	sealShift  = 40
	idMask     = 1<<sealShift - 1
)

func sealOf(log string) ledger.ID {
	return sealedFlag | ledger.ID(crc32.ChecksumIEEE([]byte(log)))<<sealShift&(sealedFlag-1)
}

// Seal returns a position as a Response names it. Other clusters hand it back unchanged. A broker that knows no seals takes it
// for a position behind its last entry, and moves nothing.
func Seal(p ledger.Position, log string) ledger.Position {
	p.Ledger |= sealOf(log)
	return p
}

// Unseal returns the position that an Update names. It reports false if that was not taken from this log, or may not have been.
func Unseal(p ledger.Position, log string) (ledger.Position, bool) {
	if p.Ledger&^idMask != sealOf(log) {
		return ledger.Earliest, false
	}
	return withoutSeal(p), true
}

func withoutSeal(p ledger.Position) ledger.Position {
	if p.Ledger&sealedFlag != 0 {
		p.Ledger &= idMask
	}
	return p
}

// SetLog notes which log the topic has in another cluster. If that is news, it forgets all positions there and reports true.
func (s *Snapshots) SetLog(cluster, log string) bool {
	if s.Logs[cluster] == log {
		return false
	}
	if s.Logs == nil {
		s.Logs = map[string]string{}
	}
	s.Logs[cluster] = log
	s.forget(cluster)
	return true
}

// Stored takes the position that a new entry has got in another cluster. If a snapshot has named that position already, the log
// there has been restored from a backup. Stored then forgets all positions there and reports true.
func (s *Snapshots) Stored(cluster string, at ledger.Position) bool {
	for _, snapshot := range s.Complete {
		if remote, known := snapshot.Remote[cluster]; known && !withoutSeal(remote).Less(at) {
			s.forget(cluster)
			return true
		}
	}
	return false
}

// forget leaves each subscription an Update to send, which moves nothing in that cluster but creates the subscription there.
func (s *Snapshots) forget(cluster string) {
	for _, snapshot := range s.Complete {
		if _, known := snapshot.Remote[cluster]; known {
			snapshot.Remote[cluster] = ledger.Earliest
		}
	}
	s.Covered, s.Confirmed, s.started = ledger.Position{}, nil, nil
}
