package topic

import (
	"errors"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
)

// ErrNotNumbered says that a topic has messages from before it had offsets. The broker counts them while the topic serves, stores
// the result with ManagedLedger.BeginNumbering, and opens the topic again.
var ErrNotNumbered = errors.New("the topic's older messages have no offsets yet")

// endNumbering counts the entries that have come since the broker's count, and gives the topic its offsets.
func (k *KafkaLog) endNumbering(done func(error)) {
	m := k.managed
	if m == nil || !m.Offsets().Numbering {
		done(nil)
		return
	}
	counter, err := offsetlog.DecodeNumbering(m.Offsets().Earlier)
	if err != nil {
		done(corrupt(err))
		return
	}
	m.Scan(k.exec, counter.Next(), func(e ledger.Entry) bool {
		counter.Add(e)
		return true
	}, func(err error) {
		var numbers managedledger.Numbers
		if err == nil {
			numbers.Earlier, err = counter.Encode()
		}
		if err != nil {
			done(err)
			return
		}
		numbers.Start, numbers.End, numbers.LatestTime = counter.Offsets()
		k.whileOpening = done
		m.EndNumbering(numbers, func() {
			k.whileOpening = nil
			k.finder.indexed = true
			done(nil)
		})
	})
}

// Earlier returns the offsets of the entries in the log that do not carry theirs, or nil. Any goroutine.
func (k *KafkaLog) Earlier() *offsetlog.NumberingTable {
	if k.offsets == nil {
		return nil
	}
	return k.offsets.log.Earlier()
}
