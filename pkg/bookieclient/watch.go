package bookieclient

import (
	"context"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
)

// Watch calls fn with the items below prefix and then with every change, one call after another, on a goroutine of the
// client, until ctx or the client ends. Version 0 is a deletion. synced is true from the call on with which all items
// that were present have been given; the first such call may have no items.
//
// When the connection is lost the watch starts again by itself: items may then be given twice, and changes that
// happened meanwhile are given at their end, deletions included; states in between are skipped.
func (c *Client) Watch(ctx context.Context, prefix string, fn func(items []metadata.Item, synced bool)) {
	c.life.Go(func() {
		life, cancel := context.WithCancel(c.ctx)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		w := &watch{fn: fn, known: map[string]struct{}{}}
		for attempt := 0; c.pause(life, attempt); attempt++ {
			address := c.topology.pick(ledger.MetadataGroup, attempt)
			began := time.Now()
			w.seen = map[string]struct{}{}
			err := c.meta.Watch(life, address, prefix, w.take)
			if life.Err() != nil {
				return
			}
			c.log.Debug("watch interrupted", "prefix", prefix, "bookie", address, "error", err)
			if time.Since(began) > c.opts.RetryMax {
				attempt = -1
			}
		}
	})
}

// watch is what is known on this side, so that deletions during an interruption can be told.
type watch struct {
	fn     func([]metadata.Item, bool)
	known  map[string]struct{}
	seen   map[string]struct{} // of the initial items; nil once synced
	synced bool                // ever
}

// take hands one message on.
func (w *watch) take(items []metadata.Item, synced bool) {
	for _, it := range items {
		if it.Version == 0 {
			delete(w.known, it.Key)
			delete(w.seen, it.Key)
		} else {
			w.known[it.Key] = struct{}{}
			if w.seen != nil {
				w.seen[it.Key] = struct{}{}
			}
		}
	}
	if synced && w.seen != nil {
		for key := range w.known {
			if _, present := w.seen[key]; !present {
				delete(w.known, key)
				items = append(items, metadata.Item{Key: key})
			}
		}
		w.seen, w.synced = nil, true
		w.fn(items, true)
		return
	}
	if len(items) > 0 {
		w.fn(items, w.synced)
	}
}
