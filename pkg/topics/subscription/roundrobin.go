package subscription

// roundRobin chooses consumers for a Shared subscription. The ready consumers of the best priority level take turns, the
// one that has waited longest first.
type roundRobin struct {
	turn    int64 // counts turns, see Consumer.lastTurn
	current *Consumer
	left    int // entries left in its turn
}

// next returns the consumer for the next entry, or nil if none is ready. A turn lasts for up to perTurn entries.
func (r *roundRobin) next(consumers []*Consumer, perTurn int) *Consumer {
	if c := r.current; c != nil && r.left > 0 && c.budget() > 0 {
		r.left--
		return c
	}
	var best *Consumer
	for _, c := range consumers {
		if best != nil && c.PriorityLevel > best.PriorityLevel {
			break
		}
		if (best == nil || c.lastTurn < best.lastTurn) && c.ready() {
			best = c
		}
	}
	r.current = best
	if best != nil {
		r.turn++
		best.lastTurn = r.turn
		r.left = perTurn - 1
	}
	return best
}

func (r *roundRobin) endTurn() { r.left = 0 }

func (r *roundRobin) remove(c *Consumer) {
	if r.current == c {
		r.current = nil
	}
}
