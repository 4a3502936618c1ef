package topic

import "geminga/pkg/messaging/offsetgap"

// resumeOffsets follows recoverIndex. It leaves out the offsets that the topic may have given out after the backup from which it
// has come, and stores that gap before any entry can follow it. A copy from Kafka goes on at the offsets of its source until that
// ends.
func (t *Topic) resumeOffsets(done func(error)) {
	m, numbers := t.managed, &t.publisher.brokerEntry
	if m == nil || !t.finder.indexed {
		done(nil)
		return
	}
	numbers.next = max(numbers.next, uint64(m.Gaps().End()))
	if !m.OwesGap() || t.opts.ImportsFrom != "" {
		done(nil)
		return
	}
	t.closing.whileOpening = done
	m.AddGap(int64(numbers.next), func() {
		t.closing.whileOpening = nil
		numbers.next = max(numbers.next, uint64(m.Gaps().End()))
		done(nil)
	})
}

// OwesGap reports that the topic was restored while it was being copied from a Kafka. It takes producers only once it has been
// opened without Options.ImportsFrom.
func (t *Topic) OwesGap() bool { return t.offsets != nil && t.managed.OwesGap() }

func (t *Topic) gaps() offsetgap.List {
	if t.managed == nil {
		return nil
	}
	return t.managed.Gaps()
}
