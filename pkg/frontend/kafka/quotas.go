package kafka

import (
	"cmp"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/security/acl"
	"geminga/pkg/security/quota"
)

// quotaMeter applies the quotas of Kafka's clients to one connection. A client that is over its quota is answered at once, and
// told how long to wait. If it does not wait, its next Produce or Fetch is held back; see conn.heldByQuota.
type quotaMeter struct {
	client  *client
	limiter *quota.Limiter

	until   time.Time // when the client is within its quota again
	changes int64     // Limiter.Changes when until was set
}

// spend counts bytes, and returns the throttle time of their answer in milliseconds.
func (q *quotaMeter) spend(key quota.Key, bytes int) int32 {
	if q.limiter.Changes() == 0 {
		return 0
	}
	q.changes = q.limiter.Changes()
	now := time.Now()
	wait, _ := q.limiter.Spend(q.entity(), key, bytes, now)
	q.until = now.Add(wait)
	return int32(min(wait.Milliseconds(), math.MaxInt32))
}

func (q *quotaMeter) entity() quota.Client {
	return quota.Client{User: cmp.Or(q.client.identity.Role, acl.Anonymous), Alias: q.client.identity.Alias, ID: q.client.clientID}
}

// limitFetch shrinks the size of a Fetch to a second's bytes, so that a consumer does not have to wait for minutes after it.
func (q *quotaMeter) limitFetch(maxBytes int32) int32 {
	if _, rate := q.limiter.Spend(q.entity(), quota.Consumer, 0, time.Now()); rate > 0 {
		return int32(min(float64(maxBytes), rate))
	}
	return maxBytes
}

// wait returns how long a request has to be held back.
func (q *quotaMeter) wait(request kmsg.Key) time.Duration {
	changes := q.limiter.Changes()
	if changes == 0 || request != kmsg.Produce && !isFetch(request) {
		return 0
	}
	if changes != q.changes { // also on a new connection, which so inherits the wait of the last one
		key := quota.Producer
		if isFetch(request) {
			key = quota.Consumer
		}
		q.spend(key, 0)
	}
	return time.Until(q.until)
}
