package cursor

import (
	"time"
)

// QuietAfter is how long a cursor keeps a ledger that it does not write to.
const QuietAfter = quietAfter

// MakeBusy sends the cursor's next write to a ledger.
func (c *Cursor) MakeBusy() { c.store.wrote = time.Now() }

// ParkNow parks a Read that has found nothing, and reports whether it stays parked. The Read is then cancelled.
func ParkNow(c *Cursor) bool {
	c.reader.park()
	parked := c.reader.phase == readWaiting
	c.reader.waiting.Store(false)
	c.reader.phase = readIdle
	return parked
}
