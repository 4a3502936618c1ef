package client

// The tests start brokers, which import this package, so they cannot be inside it.

func (k *Consumer) QueuedBytes() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.queueBytes
}

func (c *Client) OpenConnections() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.conns)
}

func (c *Client) Options() Options { return c.opts }

func (p Position) Compare(o Position) int { return p.compare(o) }
