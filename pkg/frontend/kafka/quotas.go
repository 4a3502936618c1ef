package kafka

import (
	"cmp"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/security/acl"
	"geminga/pkg/security/quota"
)

// A client that is over its quota is answered at once, and told how long to wait. If it does not, its next Produce or Fetch waits
// here.

// quotaWait is how long a connection's requests are held back. The handler of Fetch may use it too.
type quotaWait struct {
	until    time.Time
	changes  int64 // Limiter.Changes when until was set
	hasTimer bool
}

// spend counts bytes, and returns the throttle time of their answer in milliseconds.
func (c *conn) spend(key quota.Key, bytes int) int32 {
	limiter := &c.front.core.Catalog.Access.Limiter
	if limiter.Changes() == 0 {
		return 0
	}
	c.quota.changes = limiter.Changes()
	now := time.Now()
	wait, _ := limiter.Spend(c.quotaClient(), key, bytes, now)
	c.quota.until = now.Add(wait)
	return int32(min(wait.Milliseconds(), math.MaxInt32))
}

func (c *conn) quotaClient() quota.Client {
	return quota.Client{User: cmp.Or(c.login.identity.Role, acl.Anonymous), Alias: c.login.identity.Alias, ID: c.clientID}
}

// withinQuota shrinks the size of a Fetch to a second's bytes, so that a consumer does not have to wait for minutes after it.
func (c *conn) withinQuota(maxBytes int32) int32 {
	if _, rate := c.front.core.Catalog.Access.Limiter.Spend(c.quotaClient(), quota.Consumer, 0, time.Now()); rate > 0 {
		return int32(min(float64(maxBytes), rate))
	}
	return maxBytes
}

// heldByQuota pauses the connection, and reports true, if a request has to wait.
func (c *conn) heldByQuota(request kmsg.Key) bool {
	changes := c.front.core.Catalog.Access.Limiter.Changes()
	if changes == 0 || request != kmsg.Produce && !isFetch(request) {
		return false
	}
	if changes != c.quota.changes { // also on a new connection, which so inherits the wait of the last one
		key := quota.Producer
		if isFetch(request) {
			key = quota.Consumer
		}
		c.spend(key, 0)
	}
	wait := time.Until(c.quota.until)
	if wait <= 0 {
		return false
	}
	c.pause()
	if !c.quota.hasTimer {
		c.quota.hasTimer = true
		time.AfterFunc(min(wait, time.Second), func() { c.Post(c.endQuotaWait) }) // the quota may be raised meanwhile
	}
	return true
}

func (c *conn) endQuotaWait() {
	c.quota.hasTimer = false
	if c.ending == nil {
		c.resume()
	}
}
