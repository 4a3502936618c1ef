package eventloop

import "geminga/pkg/sys/invariant"

const (
	minRead      = 1 << 10 // the least free space worth a read
	smallPartial = 4 << 10 // a partial frame up to this length is copied to the shared root before the next read
)

// inbound is what a connection has read and the handler has not consumed: root.buf[start:end].
//
// Memory follows the bytes received, not those announced:
//
//  1. A connection with nothing unconsumed holds no root between turns. A netTransport holds the one that its reader
//     fills, of 1 KiB unless its reads are larger.
//  2. One with n unconsumed bytes holds a root of at most max(2n, smallest root), rounded up to a class. Once it has
//     delivered a large frame, n counts as that frame's size, so that a stream of such frames is not copied as it arrives.
//
// On epoll, all connections of a loop read into one shared root, back to back. Roots are therefore densely filled, and a
// small frame pins little more than its own size. A partial frame is moved out of the shared root at once, or one byte
// per connection could pin it. A short one is copied back in front of the next read; a long one stays in a private root,
// which doubles until the frame is complete.
type inbound struct {
	root       *Root
	start, end int
	need       int  // total bytes from start on that the handler wants, 0 if unknown
	lastLarge  int  // size of the last frame that took several reads
	shared     bool // root is the loop's; the connection holds no reference
	reading    bool // a helper goroutine is reading into root
	retained   bool // root is retained, because it has complete frames that wait for ResumeRead
}

func (in *inbound) len() int { return in.end - in.start }

// missing returns how many bytes the handler waits for, 0 if it is not known.
func (in *inbound) missing() int { return max(0, in.need-in.len()) }

// restOfFrame returns how many bytes a partial frame lacks, or 0 if there is none.
func (in *inbound) restOfFrame() int {
	if in.len() == 0 {
		return 0
	}
	return in.missing()
}

// limit is the most memory that a partial frame may take.
func (in *inbound) limit() int { return 2 * max(in.len(), in.lastLarge) }

// advance records what the handler consumed and needs.
func (in *inbound) advance(consumed, need int) {
	if consumed < 0 || consumed > in.len() {
		invariant.Broken("handler consumed %d of %d bytes", consumed, in.len())
	}
	if in.need > smallPartial && consumed >= in.need {
		in.lastLarge = in.need
	}
	in.start += consumed
	in.need = need
	if need <= in.len() {
		in.need = 0
	}
}

// drop gives the root back.
func (in *inbound) drop() {
	in.release()
	if in.root != nil && !in.shared {
		in.root.releaseHold()
	}
	*in = inbound{lastLarge: in.lastLarge}
}

// retain retains the root, so that its undelivered frames are charged to the account.
func (in *inbound) retain(a *Account) {
	if !in.retained {
		in.root.chargeTo(a)
		in.root.Retain()
		in.retained = true
	}
}

func (in *inbound) release() {
	if in.retained {
		in.retained = false
		in.root.Release()
	}
}

// move copies the unconsumed bytes into another root. Unless that is shared, it takes over the caller's hold.
func (in *inbound) move(to *Root, at int, shared bool) {
	n := copy(to.buf[at:], in.root.buf[in.start:in.end])
	in.release()
	if !in.shared {
		in.root.releaseHold()
	}
	in.root, in.start, in.end, in.shared = to, at, at+n, shared
}

// compactInput runs after a connection's reads of a turn. It leaves the unconsumed bytes in a private root that is not much
// larger than they are.
func (c *Conn) compactInput() {
	in := &c.in
	if in.root == nil || in.reading {
		return
	}
	have := in.len()
	if have == 0 {
		in.drop()
		return
	}
	size := have
	if have > smallPartial {
		size = min(max(in.need, have), in.limit())
	}
	if in.shared || max(have, size/2) < in.root.Cap()/4 && in.root.Cap() > c.loop.group.options.RootMin {
		in.move(c.loop.group.pool.get(max(size, c.loop.group.options.RootMin)), 0, false)
	}
	if c.paused && have >= in.need {
		in.retain(c.loop.group.account.Load())
	} else {
		in.release()
	}
}

// growInput moves a partial frame to a larger private root.
func (c *Conn) growInput() {
	in := &c.in
	have := in.len()
	size := max(in.need, have+minRead)
	size = min(size, max(in.limit(), c.loop.group.options.RootMin, have+minRead))
	in.move(c.loop.group.pool.get(size), 0, false)
}

// hasReadSpace reports whether the private root has enough free space for another read.
func (c *Conn) hasReadSpace() bool {
	in := &c.in
	room := in.root.Cap() - in.end
	return room > 0 && (room >= in.missing() || room >= in.len()/8)
}

// readBuffer returns the buffer for the next read of a socket on epoll.
func (c *Conn) readBuffer() []byte {
	in, s := &c.in, &c.loop.shared
	have := in.len()
	short := have <= smallPartial
	left := 0
	if in.shared {
		left = in.root.Cap() - in.end
	}
	switch {
	case left >= minRead && (short || left >= in.missing()):
		// The next read of this turn continues right after the last one.
	case short:
		s.reserve(c.loop, have+minRead, in)
		c.useSharedRoot()
	case in.shared || !c.hasReadSpace():
		c.growInput()
	}
	return in.root.buf[in.end:]
}

// useSharedRoot makes the next read go into the shared root, after a copy of the unconsumed bytes.
func (c *Conn) useSharedRoot() {
	in, s := &c.in, &c.loop.shared
	if in.len() > 0 {
		in.move(s.root, s.used, true)
		s.used = in.end
		return
	}
	in.drop()
	in.root, in.start, in.end, in.shared = s.root, s.used, s.used, true
}

// received records that n bytes were read.
func (c *Conn) received(n int) {
	c.in.end += n
	if c.in.shared {
		c.loop.shared.used = c.in.end
		c.loop.shared.turnBytes += n
	}
	c.lastRead = c.loop.now
}

// sharedRoot is the root that all connections of a loop read into. Its size adapts to the bytes read per turn.
type sharedRoot struct {
	root      *Root
	used      int
	size      int // of the next one
	turnBytes int
	quiet     int // consecutive turns that read less than a quarter of size
}

// quietTurns is how many quiet turns halve the size.
const quietTurns = 64

// reserve replaces the root unless it has n free bytes and the current account. If the old root has unconsumed bytes of
// reader, reader takes over the hold on it.
func (s *sharedRoot) reserve(l *Loop, n int, reader *inbound) {
	if s.root != nil && len(s.root.buf)-s.used >= n && !s.hasOldAccount(l) {
		return
	}
	if s.root != nil {
		if s.turnBytes >= s.root.Cap() {
			s.size = min(2*s.size, l.group.options.RootMax)
		}
		if reader.shared && reader.root == s.root {
			reader.shared = false
		} else {
			s.root.releaseHold()
		}
	}
	if s.size == 0 {
		s.size = l.group.options.RootStart
	}
	s.root, s.used = l.group.pool.get(max(s.size, n)), 0
}

// hasOldAccount reports whether the root is retained and charged to an account that SetAccount has since replaced.
func (s *sharedRoot) hasOldAccount(l *Loop) bool {
	return s.root.account != l.group.account.Load() && s.root.retained()
}

// turnEnd reuses the root if nobody has retained it, and adapts the size.
func (s *sharedRoot) turnEnd(o *Options) {
	if s.root != nil && s.used > 0 && s.root.exclusive() {
		s.root.wipe(0, s.used)
		s.used = 0
	}
	if s.turnBytes == 0 {
		return
	}
	if s.turnBytes < s.size/4 {
		s.quiet++
		if s.quiet >= quietTurns {
			s.size, s.quiet = max(s.size/2, o.RootMin), 0
		}
	} else {
		s.quiet = 0
	}
	s.turnBytes = 0
}

func (s *sharedRoot) drop() {
	if s.root != nil {
		s.root.releaseHold()
		s.root = nil
	}
}
