package kafka

import (
	"context"
	"time"

	"geminga/pkg/kafkalog/offsetlog"
)

// await reports whether a partition has got more before the time is over. One whose topic has closed gets its error.
func (f *fetched) await(ctx context.Context, over <-chan time.Time) (more bool) {
	woken, waiters := make(chan struct{}, 1), make([]offsetlog.Waiter, len(f.partitions))
	wake := func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}
	for i := range f.partitions {
		p := &f.partitions[i]
		if p.pause > 0 {
			defer time.AfterFunc(p.pause, wake).Stop()
			continue
		}
		if p.waitsForStore {
			stop := make(chan struct{})
			defer close(stop)
			go wakeWhenRead(p.reader.ahead, wake, stop)
			continue
		}
		p.wakeOnRecords(&waiters[i], wake)
	}
	var restingWoken <-chan struct{}
	if f.session != nil {
		restingWoken = f.session.Woken()
	}
	select {
	case <-woken:
		more = true
	case <-restingWoken:
		more = true
	case <-over:
	case <-f.endsWait:
	case <-ctx.Done():
	}
	for i := range f.partitions {
		f.partitions[i].source().Cancel(&waiters[i])
	}
	return more
}

// wakeOnRecords has wake called when the partition has more to read, which may be at once.
func (p *fetchedPartition) wakeOnRecords(w *offsetlog.Waiter, wake func()) {
	w.Wake, w.Committed = wake, p.committed
	if p.source().Wait(w, p.offset) {
		return
	}
	wake()
	if p.nearby == nil && p.reader.log.Tail().Limit(p.committed) <= p.offset {
		p.err = offsetlog.ErrClosed
	}
}
