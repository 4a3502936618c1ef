package subscription

import "time"

// allowance lets a Shared or Key_Shared consumer of batches run ahead of its permits. Clients count their queue in messages, so the
// usual 1,000 permits are two or three large batches for each round trip.
//
// The consumer may be ahead by as many messages as it took in the second before its last Flow. So a slow one gets nothing
// more. It must also have fewer entries than its queue has places, and fewer bytes than the options allow. So one of
// single messages gets nothing more, and the Go client's queue, which has a place for each entry, never blocks its connection.
//
// Clients begin with a Flow of their queue's size, and then give a permit for each message that they take from it.
type allowance struct {
	queue    int64 // the first Flow
	maxBytes int64

	// The permits of two periods of pacePeriod, of which the newer began at since.
	newer, older int64
	since        time.Time
	pace         int64 // their sum before the last Flow

	// The client has taken at least taken. next is an earlier value of sent, and replaces taken when the client has passed it.
	sent, taken, next deliveredTotals
}

func (o *Options) allowanceOf(t Type) (bytes int) {
	switch t {
	case Shared:
		return o.SharedPermitAllowanceBytes
	case KeyShared:
		return o.KeySharedPermitAllowanceBytes
	default:
		return 0
	}
}

const pacePeriod = 500 * time.Millisecond

type deliveredTotals struct{ messages, entries, bytes int64 }

// flow records n permits, which have raised their total to granted.
func (a *allowance) flow(n, granted int64, now time.Time) {
	if a.queue == 0 {
		a.queue = n
		return
	}
	switch age := now.Sub(a.since); {
	case age >= 2*pacePeriod:
		a.newer, a.older, a.since = 0, 0, now
	case age >= pacePeriod:
		a.newer, a.older, a.since = 0, a.newer, a.since.Add(pacePeriod)
	}
	a.pace = a.newer + a.older
	a.newer += n
	switch taken := granted - a.queue; {
	case taken >= a.sent.messages:
		a.taken, a.next = a.sent, a.sent
	case taken >= a.next.messages:
		a.taken, a.next = a.next, a.sent
	}
}

func (a *allowance) spend(messages int32, bytes int) {
	a.sent.messages += int64(messages)
	a.sent.entries++
	a.sent.bytes += int64(bytes)
}

// extend returns how many messages a consumer with these permits may get.
func (a *allowance) extend(permits int64, perEntry float64) int64 {
	if a.sent.bytes-a.taken.bytes >= a.maxBytes {
		return permits
	}
	places := a.queue - (a.sent.entries - a.taken.entries)
	return max(permits, min(permits+a.pace, int64(float64(places)*max(1, perEntry))))
}
