package eventloop

import (
	"net"
	"time"

	"geminga/pkg/sys/invariant"
)

// netTransport serves any net.Conn with a reader goroutine and, from the first write on, a writer goroutine. They only move
// bytes; the loop handles the results, so a handler sees no difference from epoll.
//
//	loop: readBuffer ──reads──▶ reader: conn.Read ──signalRead──▶ loop: deliver, compactInput, readBuffer …
//	loop: segments ──writes──▶ writer: conn.Write ──signalWritten──▶ loop: release, write the rest …
//
// A buffer belongs to one side at a time (in.reading, out.writing). Closing the connection interrupts a call in progress;
// its buffers are released when the goroutine has signalled.
type netTransport struct {
	c    *Conn
	conn net.Conn
	tls  *tlsConn // conn, if it is one

	reads        chan []byte // to the reader; capacity 1
	readResult   result      // by the reader, before its signal
	size         int         // of the next read into an empty root
	readEnded    bool        // reader has reported an error
	writeLimited bool        // limitWrite has set the deadline
	closed       bool

	writes      chan struct{} // to the writer; nil until it is needed
	buffer      net.Buffers   // what the writer writes
	backing     [][]byte      // backing array of buffer
	writeResult result
}

type result struct {
	n   int
	err error
}

func newNetTransport(c *Conn, conn net.Conn) *netTransport {
	secure, _ := conn.(*tlsConn)
	return &netTransport{c: c, conn: conn, tls: secure, size: c.loop.group.options.RootMin}
}

func (k *netTransport) start() error {
	k.reads = make(chan []byte, 1)
	k.c.loop.helpers++
	k.c.loop.group.wg.Go(k.reader)
	k.rearm()
	return nil
}

func (k *netTransport) discard() { _ = k.conn.Close() }

// rearm asks for the next read unless one is in progress.
func (k *netTransport) rearm() {
	c := k.c
	if k.reads == nil || c.in.reading || !c.readable() || c.closed || k.readEnded {
		return
	}
	room := k.readBuffer()
	if k.tls != nil {
		k.tls.socket.mayPace = c.in.start == c.in.end
	}
	k.reads <- room[:c.readLimit(len(room))]
	c.in.reading = true
}

// readBuffer returns the buffer for the next read. An idle connection holds it, so it exceeds Options.RootStart only for
// longer frames.
func (k *netTransport) readBuffer() []byte {
	c, in := k.c, &k.c.in
	if in.root == nil {
		in.root = c.loop.group.pool.get(k.size)
		in.start, in.end = 0, 0
	} else if !c.hasReadSpace() {
		c.growInput()
	}
	return in.root.buf[in.end:]
}

func (k *netTransport) reader() {
	for buf := range k.reads {
		n, err := k.conn.Read(buf)
		k.readResult = result{n, err}
		k.c.loop.signal(signal{k, signalRead})
		if err != nil {
			break
		}
	}
	if k.tls != nil {
		k.tls.socket.ahead.drop()
	}
	k.c.loop.signal(signal{k, signalEnded})
}

// lastWriteTimeout bounds a write that is in progress when the connection closes.
const lastWriteTimeout = time.Second

func (k *netTransport) limitWrite() {
	if !k.writeLimited {
		k.writeLimited = true
		_ = k.conn.SetWriteDeadline(time.Now().Add(lastWriteTimeout))
	}
}

func (k *netTransport) handle(s signal) {
	switch s.kind {
	case signalRead:
		k.handleRead()
	case signalWritten:
		k.handleWritten()
	case signalEnded:
		k.c.loop.helpers--
	}
}

func (k *netTransport) handleRead() {
	c, r := k.c, k.readResult
	c.in.reading = false
	k.readEnded = r.err != nil
	switch {
	case k.closed:
		c.in.drop()
		return
	case c.lingering && k.readEnded:
		c.loop.freeConn(c)
		return
	case c.lingering:
		k.discardNext()
		return
	}
	if r.n > 0 && !c.closed {
		c.loop.load.bytesIn += int64(r.n)
		k.adaptReadSize(r.n)
		c.received(r.n)
		if !c.paused {
			c.deliver()
		}
		c.compactInput()
	}
	if r.err != nil && !c.closed {
		c.readFailed(r.err)
		return
	}
	k.rearm()
}

// adaptReadSize sizes the next root by the length of the last read.
func (k *netTransport) adaptReadSize(n int) {
	o := &k.c.loop.group.options
	switch {
	case n >= k.size:
		k.size = min(2*k.size, o.RootStart)
	case n < k.size/4:
		k.size = max(k.size/2, o.RootMin)
	}
}

// peerClosed asks the kernel, so it is always false for in-memory connections.
func (k *netTransport) peerClosed() bool {
	return !k.c.in.reading && !k.readEnded && !k.c.draining && hungUp(k.conn)
}

// closeWrite closes the sending half if the connection supports that. With TLS it may block.
func (k *netTransport) closeWrite() bool {
	half, ok := k.conn.(interface{ CloseWrite() error })
	if !ok || k.readEnded || k.reads == nil {
		return false
	}
	k.runHelper(func() { _ = half.CloseWrite() })
	if !k.c.in.reading {
		k.discardNext()
	}
	return true
}

// discardNext drops the input and starts another read.
func (k *netTransport) discardNext() {
	in := &k.c.in
	in.release()
	in.start, in.end, in.need = 0, 0, 0
	k.reads <- k.readBuffer()
	in.reading = true
}

// runHelper runs a blocking call on a helper goroutine. The loop waits for it before it ends.
func (k *netTransport) runHelper(f func()) {
	k.c.loop.helpers++
	k.c.loop.group.wg.Go(func() {
		f()
		k.c.loop.signal(signal{k, signalEnded})
	})
}

// maxBuffers is how many segments one write takes.
const maxBuffers = 128

func (k *netTransport) write() {
	c := k.c
	if c.out.writing || k.reads == nil {
		return
	}
	if k.writes == nil {
		k.writes = make(chan struct{}, 1)
		c.loop.helpers++
		c.loop.group.wg.Go(k.writer)
	}
	k.backing = k.backing[:0]
	for _, s := range c.out.segments[c.out.head:] {
		if len(k.backing) == maxBuffers {
			break
		}
		k.backing = append(k.backing, s.data)
	}
	k.buffer = k.backing
	c.out.writing = true
	k.writes <- struct{}{}
}

func (k *netTransport) writer() {
	_, gathers := k.conn.(*net.TCPConn)
	for range k.writes {
		if gathers {
			n, err := k.buffer.WriteTo(k.conn)
			k.writeResult = result{int(n), err}
		} else {
			k.writeResult = k.writeRecords()
		}
		k.c.loop.signal(signal{k, signalWritten})
	}
	k.c.loop.signal(signal{k, signalEnded})
}

// writeRecords writes the segments in pieces that fill a TLS record, because each Write makes at least one.
func (k *netTransport) writeRecords() (total result) {
	if k.tls != nil {
		total.err = k.tls.Handshake() // or Write would run it, with its records held back
	}
	scratch := k.c.loop.group.pool.get(tlsRecord)
	defer scratch.releaseHold()
	for len(k.buffer) > 0 && total.err == nil {
		b := k.buffer[0]
		if len(b) > tlsRecord {
			b, k.buffer[0] = b[:tlsRecord], b[tlsRecord:]
		} else {
			n, _ := k.buffer.Read(scratch.buf[:tlsRecord])
			b = scratch.buf[:n]
		}
		if k.tls != nil {
			k.tls.socket.more.Store(len(k.buffer) > 0)
		}
		n, err := k.conn.Write(b)
		total = result{total.n + n, err}
	}
	return total
}

func (k *netTransport) handleWritten() {
	c, w := k.c, k.writeResult
	c.out.writing = false
	clear(k.backing)
	if k.closed {
		c.dropOutbound()
		return
	}
	c.loop.load.bytesOut += int64(w.n)
	c.outputWritten(w.n)
	if w.err != nil {
		c.Close(w.err)
		return
	}
	c.markDirty() // more to write, or water marks to check
}

// close ends the goroutines. Closing a TLS connection may block, so a helper does that.
func (k *netTransport) close() {
	invariant.Assert(!k.closed, "connection closed twice")
	k.closed = true
	if k.reads != nil {
		close(k.reads)
	}
	if k.writes != nil {
		close(k.writes)
	}
	if _, plain := k.conn.(*net.TCPConn); plain {
		_ = k.conn.Close()
		return
	}
	k.runHelper(func() { _ = k.conn.Close() })
}
