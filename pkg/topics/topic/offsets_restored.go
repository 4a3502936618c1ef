package topic

// resumeOffsets follows recoverIndex. It leaves out the offsets that the topic may have given out after the backup from which it
// has come, and stores that gap before any entry can follow it. A copy from Kafka goes on at the offsets of its source until that
// ends.
func (k *KafkaLog) resumeOffsets(done func(error)) {
	m, numbers := k.managed, &k.publisher.brokerEntry
	if m == nil || !k.finder.indexed {
		done(nil)
		return
	}
	numbers.next = max(numbers.next, uint64(m.Gaps().End()))
	if !m.OwesGap() || k.opts.ImportsFrom != "" {
		done(nil)
		return
	}
	k.whileOpening = done
	m.AddGap(int64(numbers.next), func() {
		k.whileOpening = nil
		numbers.next = max(numbers.next, uint64(m.Gaps().End()))
		done(nil)
	})
}

// OwesGap reports that the topic was restored while it was being copied from a Kafka. It takes producers only once it has been
// opened without Options.ImportsFrom.
func (k *KafkaLog) OwesGap() bool { return k.offsets != nil && k.managed.OwesGap() }
