package client

import "context"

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

// FullConn is a connection whose broker does not read.
type FullConn struct{ cn *conn }

func (c *Client) FullConn() FullConn {
	cn := newConn(c, route{})
	cn.out = make([]outFrame, maxUnwritten)
	return FullConn{cn}
}

func (f FullConn) AwaitRoom(ctx context.Context) { f.cn.awaitRoom(ctx) }

func (f FullConn) Withdraw(producer uint64) { f.cn.withdraw(producer) }
