package packages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// An upload or a download holds entriesInFlight entries in memory, whatever the size of its file.
const (
	entryBytes      = 512 << 10
	entriesInFlight = 8
)

// ledgerWriter fills a ledger from a stream.
type ledgerWriter struct {
	bookies  sharedlog.Bookies
	ref      ledger.Ref
	next     ledger.EntryID
	progress chan struct{}
	mu       struct {
		sync.Mutex
		stored ledger.EntryID // how many entries are on a quorum
		err    error
	}
}

func newLedgerWriter(bookies sharedlog.Bookies, ref ledger.Ref) *ledgerWriter {
	return &ledgerWriter{bookies: bookies, ref: ref, progress: make(chan struct{}, 1)}
}

// copy returns when all that it has read is on a quorum.
func (w *ledgerWriter) copy(ctx context.Context, r io.Reader) (size int64, _ error) {
	for ended := false; !ended; {
		data := make([]byte, entryBytes)
		n, err := fill(r, data)
		ended = errors.Is(err, io.EOF)
		if err != nil && !ended {
			return 0, err
		}
		if n > 0 {
			w.bookies.Append(w.ref, epoch, w.next, []ledger.Payload{{Data: data[:n]}}, w)
			w.next++
			size += int64(n)
		}
		if err := w.awaitStored(ctx, w.next-entriesInFlight+1); err != nil {
			return 0, err
		}
	}
	return size, w.awaitStored(ctx, w.next)
}

// fill is io.ReadFull, except that it tells the end of the file from an io.ErrUnexpectedEOF of a body that was cut short.
func fill(r io.Reader, data []byte) (n int, err error) {
	for n < len(data) && err == nil {
		var more int
		more, err = r.Read(data[n:])
		n += more
	}
	return n, err
}

// Appended implements ledger.Waiter.
func (w *ledgerWriter) Appended(_ ledger.Ref, last ledger.EntryID, err error) {
	w.mu.Lock()
	w.mu.stored, w.mu.err = max(w.mu.stored, last+1), errors.Join(w.mu.err, err)
	w.mu.Unlock()
	select {
	case w.progress <- struct{}{}:
	default:
	}
}

func (w *ledgerWriter) awaitStored(ctx context.Context, entries ledger.EntryID) error {
	for {
		w.mu.Lock()
		stored, err := w.mu.stored, w.mu.err
		w.mu.Unlock()
		if err != nil {
			return fmt.Errorf("%w: the bookies do not store the package: %w", refusal.ErrNotReady, err)
		}
		if stored >= entries {
			return nil
		}
		select {
		case <-w.progress:
		case <-time.After(metastore.RetryFor):
			return fmt.Errorf("%w: the bookies of %s do not answer", refusal.ErrNotReady, w.ref)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (w *ledgerWriter) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.RetryFor)
	defer cancel()
	return jobs.AwaitErr(ctx, "close "+w.ref.String(), func(done func(error)) { w.bookies.Close(w.ref, w.next-1, done) })
}
