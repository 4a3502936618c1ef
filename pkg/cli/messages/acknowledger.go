package messages

import (
	"context"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/remote/client"
)

// maxUnconfirmedWrites is how far printing may run ahead of the brokers' receipts.
const maxUnconfirmedWrites = 64

// acknowledger acknowledges what has been written, while more is received. What gathers during the wait for a receipt goes
// into the next request. It ends at the first failure.
type acknowledger struct {
	written chan []client.MessageID
	ended   chan struct{}
	err     error // set before ended is closed
}

// startAcknowledger goes on after Ctrl-C, and gives each request the timeout. It calls failed at a failure.
func startAcknowledger(ctx context.Context, consumer *client.Consumer, timeout time.Duration, failed func()) *acknowledger {
	a := &acknowledger{written: make(chan []client.MessageID, maxUnconfirmedWrites), ended: make(chan struct{})}
	go func() {
		defer close(a.ended)
		for ids := range a.written {
			all := [][]client.MessageID{ids}
			for range len(a.written) {
				all = append(all, <-a.written)
			}
			err := finish(ctx, timeout, func(ctx context.Context) error { return consumer.AckAndWait(ctx, slices.Concat(all...)...) })
			if err != nil {
				a.err = fmt.Errorf("the broker has not confirmed the last acknowledgements: %w", err)
				failed()
				return
			}
		}
	}()
	return a
}

func (a *acknowledger) add(ids []client.MessageID) {
	select {
	case a.written <- ids:
	case <-a.ended:
	}
}

// wait returns nil if all that was added has a receipt.
func (a *acknowledger) wait() error {
	close(a.written)
	<-a.ended
	return a.err
}
