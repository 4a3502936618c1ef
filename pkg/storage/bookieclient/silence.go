package bookieclient

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"geminga/rpc/bookiepb"
)

// A host that is cut off or has lost power closes no connections. Each call to it would wait for its timeout, and a watch for
// gRPC's keep-alive. So when a bookie answers neither a status nor TCP's handshake, the client closes its connections, and calls
// fail at once, as if it had been killed. A bookie that is only busy or frozen still completes the handshake.

// statusOrSilence asks a bookie for its status, and finds out whether its host has become silent, or is back.
func (d *discovery) statusOrSilence(address string) (*bookiepb.StatusResponse, error) {
	if d.conns.isSilent(address) {
		d.checkIfBack(address)
		return d.status(d.ctx, address) // through a relay, if there is one
	}
	ctx, cancel := context.WithCancel(d.ctx)
	defer cancel()
	silent := make(chan bool, 1)
	slow := time.AfterFunc(d.opts.ConnectTimeout/4, func() { silent <- d.hostIsSilent(ctx, address) })
	status, err := d.status(d.ctx, address)
	if !slow.Stop() && err != nil && <-silent && d.ctx.Err() == nil {
		d.log.Warn("the host of a bookie does not answer: calls to it fail until it does", "bookie", address)
		d.conns.setSilent(address, true)
	}
	return status, err
}

// checkIfBack does not wait, so that a silent bookie does not delay the statuses of the others.
func (d *discovery) checkIfBack(address string) {
	if _, running := d.checking.LoadOrStore(address, true); running {
		return
	}
	d.life.Go(func() {
		defer d.checking.Delete(address)
		if !d.hostIsSilent(d.ctx, address) && d.ctx.Err() == nil {
			d.log.Info("the host of a bookie answers again", "bookie", address)
			d.conns.setSilent(address, false)
		}
	})
}

func (d *discovery) hostIsSilent(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, d.opts.ConnectTimeout)
	defer cancel()
	dial := d.opts.Dial
	if dial == nil {
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}
	conn, err := dial(ctx, address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	op, ok := errors.AsType[*net.OpError](err)
	_, inLookup := errors.AsType[*net.DNSError](err)
	return ok && op.Op == "dial" && !inLookup && (op.Timeout() || errors.Is(err, syscall.EHOSTUNREACH))
}

func (c *conns) isSilent(address string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.silent[address]
}

func (c *conns) setSilent(address string, silent bool) {
	c.mu.Lock()
	var old *[lanes]*grpc.ClientConn
	delete(c.silent, address)
	if silent {
		c.silent[address] = true
		if c.via[address] == "" {
			old = c.byAddr[address]
			delete(c.byAddr, address)
		}
	}
	c.mu.Unlock()
	closeAll(old)
}

// SilentBookies returns how many bookies' hosts do not answer at all, and how many bookies there are.
func (c *Client) SilentBookies() (silent, all int) {
	addresses := c.topology.current().addresses
	for _, address := range addresses {
		if c.conns.isSilent(address) {
			silent++
		}
	}
	return silent, len(addresses)
}
