package workload

// Tally counts broken promises.
type Tally struct {
	Lost       int // messages with a receipt that the topic does not have
	Duplicated int // messages that it has more than once, or that nobody sent
	Reordered  int // messages, up to 20 in a topic, and receipts
	Skipped    int // messages with a receipt that a subscription no longer delivers, though nobody acknowledged them
	Returned   int // messages that a new consumer got after the broker had confirmed their acknowledgement
}

// Plus adds two tallies.
func (t Tally) Plus(u Tally) Tally {
	return Tally{
		t.Lost + u.Lost, t.Duplicated + u.Duplicated, t.Reordered + u.Reordered, t.Skipped + u.Skipped, t.Returned + u.Returned,
	}
}

// Tally is Check in numbers, for a reader of a topic with deduplication.
func (l *Log) Tally(s *Seen) Tally {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := Tally{Duplicated: s.count, Reordered: len(s.reordered)}
	for _, p := range l.Producers {
		p.mu.Lock()
		t.Duplicated -= len(s.seen[p.ID])
		t.Reordered += p.disorder
		p.mu.Unlock()
	}
	t.Lost = l.count(func(m number) bool { return s.seen[m.producer][m.seq] == 0 })
	return t
}

// number identifies a message.
type number struct {
	producer int
	seq      uint64
}

// count counts among the messages that have a receipt.
func (l *Log) count(match func(number) bool) (n int) {
	for _, p := range l.Producers {
		p.mu.Lock()
		for seq := range p.acked {
			if match(number{p.ID, seq}) {
				n++
			}
		}
		p.mu.Unlock()
	}
	return n
}
