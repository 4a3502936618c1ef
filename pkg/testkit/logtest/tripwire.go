package logtest

import (
	"sync"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
)

// Tripwire is a client that dies at its n-th request: before it is sent, or after, so that it is carried out but
// not answered. It can also hold on to waiters, to acknowledge late.
type Tripwire struct {
	*bookietest.Client
	Mu     sync.Mutex
	Left   int // requests until it trips; 0: never
	After  bool
	Calls  int
	Waiter func(ref ledger.Ref, w ledger.Waiter)

	Payload func([]byte) // sees each that is appended, and may change it
}

func (c *Tripwire) pass(send func()) {
	c.Mu.Lock()
	c.Calls++
	c.Left--
	trips := c.Left == 0
	c.Mu.Unlock()
	if trips && !c.After {
		c.Kill()
	}
	send()
	if trips && c.After {
		c.Kill()
	}
}

func (c *Tripwire) Create(epoch ledger.Epoch, avoid ledger.GroupID, done func(ledger.Ref, error)) {
	c.pass(func() { c.Client.Create(epoch, avoid, done) })
}

func (c *Tripwire) Append(ref ledger.Ref, epoch ledger.Epoch, first ledger.EntryID, es []ledger.Payload, w ledger.Waiter) {
	if c.Waiter != nil {
		c.Waiter(ref, w)
	}
	for _, e := range es {
		if c.Payload != nil {
			c.Payload(e.Data)
		}
	}
	c.pass(func() { c.Client.Append(ref, epoch, first, es, w) })
}

func (c *Tripwire) Fence(ref ledger.Ref, epoch ledger.Epoch, done func(ledger.Extent, error)) {
	c.pass(func() { c.Client.Fence(ref, epoch, done) })
}

func (c *Tripwire) Close(ref ledger.Ref, last ledger.EntryID, done func(error)) {
	c.pass(func() { c.Client.Close(ref, last, done) })
}

func (c *Tripwire) Delete(ref ledger.Ref, done func(error)) {
	c.pass(func() { c.Client.Delete(ref, done) })
}

func (c *Tripwire) Get(key string, done func(metadata.Item, error)) {
	c.pass(func() { c.Client.Get(key, done) })
}

func (c *Tripwire) List(prefix string, done func([]metadata.Item, error)) {
	c.pass(func() { c.Client.List(prefix, done) })
}

func (c *Tripwire) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	c.pass(func() { c.Client.Commit(txn, done) })
}

// Wired is a node whose client is watched.
func (w *World) Wired(epoch ledger.Epoch, o managedledger.Options) *Node {
	n := w.Node(epoch, o)
	n.Wire = &Tripwire{Client: n.Client}
	return n
}
