package subscription

// unackedTracker counts the unacknowledged messages of a Shared or Key_Shared subscription and of its consumers. It blocks
// each at its limit, and unblocks it at half of the limit.
type unackedTracker struct {
	perConsumer, perSubscription int // limits; -1: none

	total   int64
	blocked bool // by perSubscription
	broker  brokerShare
}

// configure applies new limits. A limit that is raised above the count unblocks at once.
func (u *unackedTracker) configure(o *Options, consumers []*Consumer) {
	u.perConsumer, u.perSubscription = o.MaxUnackedMessagesPerConsumer, o.MaxUnackedMessagesPerSubscription
	for _, c := range consumers {
		c.blocked = atLimit(c.unacked, u.perConsumer)
	}
	u.blocked = atLimit(u.total, u.perSubscription)
}

func atLimit(n int64, limit int) bool { return limit > 0 && n >= int64(limit) }

func (u *unackedTracker) add(c *Consumer, n int64) {
	c.unacked += n
	u.total += n
	if atLimit(c.unacked, u.perConsumer) {
		c.blocked = true
	}
	if atLimit(u.total, u.perSubscription) {
		u.blocked = true
	}
}

func (u *unackedTracker) subtract(c *Consumer, n int64) {
	c.unacked -= n
	u.total -= n
	if c.blocked && c.unacked <= int64(u.perConsumer)/2 {
		c.blocked = false
	}
	if u.blocked && u.total <= int64(u.perSubscription)/2 {
		u.blocked = false
	}
}

// syncBroker brings the broker's limit up to date. It uses atomics, so it runs once per batch and not in add and subtract.
func (u *unackedTracker) syncBroker(closed bool) { u.broker.sync(u.total, closed) }

// full reports that no new entries may be read, because of the subscription's limit or the broker's.
func (u *unackedTracker) full() bool { return u.blocked || u.broker.blocked }
