package subscription

const (
	averageStart   = 1000 // before the first sample; keeps the first read small
	averageHistory = 0.9
)

// messagesPerEntry is the recent mean size of a consumer's batches. It converts permits, which count messages, into entries
// to read. Without it 1000 permits would read 1000 entries: a million messages, with batches of 1000.
type messagesPerEntry struct {
	value  float64
	primed bool
}

func newMessagesPerEntry() messagesPerEntry { return messagesPerEntry{value: averageStart} }

// sample adds one delivery. The first replaces the start value. A message that is split off a batch is a fraction of an entry.
func (a *messagesPerEntry) sample(messages int, entries float64) {
	if entries <= 0 {
		return
	}
	now := float64(messages) / entries
	if !a.primed || a.value < 1 {
		a.value, a.primed = now, true
		return
	}
	a.value = a.value*averageHistory + now*(1-averageHistory)
}

// entries converts permits into entries, rounding up.
func (a *messagesPerEntry) entries(permits int64) int64 {
	if permits <= 0 {
		return 0
	}
	avg := max(1, a.value)
	n := int64(float64(permits) / avg)
	if float64(n)*avg < float64(permits) {
		n++
	}
	return n
}

// movingAverage is an exponentially weighted mean; 0 before the first sample.
type movingAverage struct{ value float64 }

func (a *movingAverage) sample(v float64) {
	if a.value == 0 {
		a.value = v
		return
	}
	a.value = a.value*averageHistory + v*(1-averageHistory)
}
