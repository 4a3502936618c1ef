package client

import (
	"context"
	"fmt"

	"geminga/pkg/messaging/entryformat"
)

// Entry is an entry as it is stored: perhaps a batch or a chunk, perhaps compressed or encrypted.
type Entry struct {
	Position Position
	Section  entryformat.Section
	Metadata entryformat.Metadata
}

// ReceiveEntry waits for a reader's next entry, and does not unpack it. A reader uses either this or Receive and HasNext.
func (k *Consumer) ReceiveEntry(ctx context.Context) (Entry, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for len(k.queue) == 0 {
		if err := k.changed.await(ctx, k.life, &k.mu); err != nil {
			return Entry{}, err
		}
	}
	e := k.dequeue()
	if e.err != nil {
		return Entry{}, e.damaged(e.err)
	}
	e.partition.entryDone(e.position) // else a rewind would begin at the start
	return Entry{e.position, e.section, e.meta}, nil
}

func (e *entry) damaged(cause error) error {
	return fmt.Errorf("%w: %d:%d of %s: %w", ErrDamaged, e.position.Ledger, e.position.Entry, e.partition.topic, cause)
}
