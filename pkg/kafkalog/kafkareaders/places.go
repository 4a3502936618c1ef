package kafkareaders

import (
	"slices"
	"time"
)

// Place says that a consumer has fetched from an offset, at a time in ms since 1970 or before it.
type Place struct {
	Offset int64 `json:"offset"`
	At     int64 `json:"at"`
}

// places are the offsets that consumers have fetched from lately, whether they are still connected or not. Flink and Spark keep
// their offsets where no broker sees them, and after a restart they go back to their last checkpoint. So the topic keeps for a
// while what it has already sent them.
//
// The list ascends by offset and by time, because a place is useless once a later one has an offset that is not higher.
type places []Place

// placeSteps is the number of steps to which times are rounded up within the time of holding. It bounds the list.
const placeSteps = 16

func (ps *places) add(offset int64, now time.Time, hold time.Duration) {
	step := max(1, hold.Milliseconds()/placeSteps)
	list, at := *ps, (now.UnixMilli()/step+1)*step
	for len(list) > 0 && list[len(list)-1].Offset >= offset {
		at = max(at, list[len(list)-1].At)
		list = list[:len(list)-1]
	}
	if n := len(list); n == 0 || list[n-1].At < at {
		list = append(list.held(now, hold), Place{offset, at})
	}
	*ps = list
}

// held removes the places whose time is over.
func (ps places) held(now time.Time, hold time.Duration) places {
	return slices.DeleteFunc(ps, func(p Place) bool { return hold <= 0 || !now.Before(p.until(hold)) })
}

func (p Place) until(hold time.Duration) time.Time { return time.UnixMilli(p.At).Add(hold) }

// SetHold says for how long the topic keeps the messages from the offset of a Fetch on. 0: only while its connection is open.
func (fs *Fetchers) SetHold(hold time.Duration) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.mu.hold = hold
}

// Hold keeps the place of a client that has asked for the end of the partition. Spark does that regularly, and fetches nothing
// while the end stays the same.
func (fs *Fetchers) Hold(end int64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.holdLocked(end)
}

func (fs *Fetchers) holdLocked(offset int64) {
	if fs.mu.hold > 0 {
		fs.mu.places.add(offset, time.Now(), fs.mu.hold)
	}
}

// heldPlaces returns a copy of the places, and when the last of them ends.
func (fs *Fetchers) heldPlaces() (_ []Place, until time.Time) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.mu.places = fs.mu.places.held(time.Now(), fs.mu.hold)
	if n := len(fs.mu.places); n > 0 {
		until = fs.mu.places[n-1].until(fs.mu.hold)
	}
	return slices.Clone(fs.mu.places), until
}

// resume takes over the places of an earlier owner, as if they were so much younger.
func (fs *Fetchers) resume(earlier []Place, paused time.Duration) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, p := range earlier {
		fs.mu.places = append(fs.mu.places, Place{p.Offset, p.At + paused.Milliseconds()})
	}
}

// firstHeld returns the lowest offset that a connection will read next, or that has a place.
func (fs *Fetchers) firstHeld() int64 {
	lowest := fs.lowest()
	if held, _ := fs.heldPlaces(); len(held) > 0 {
		return min(lowest, held[0].Offset)
	}
	return lowest
}
