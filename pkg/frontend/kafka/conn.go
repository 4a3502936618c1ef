package kafka

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/frontend/kafka/fetchsession"
	"geminga/pkg/sys/eventloop"
)

// Limits of requests. Decoding one takes several times its size, so only Produce, which is not decoded, may be large.
const (
	maxProduce     = 100 << 20 // Kafka's socket.request.max.bytes
	maxRequest     = 4 << 20
	maxBeforeLogin = 64 << 10

	loginTimeout = 10 * time.Second
	idleTimeout  = 10 * time.Minute // Kafka's connections.max.idle.ms; clients close theirs earlier
)

var errIdle = errors.New("no request in time")

// conn is the state of one connection. It belongs to its loop, but see the package's comment on handlers.
type conn struct {
	*ingress.Conn
	front  *Frontend
	ctx    context.Context // ends with the connection
	cancel context.CancelFunc
	opened time.Time

	accepted time.Time // never changes

	answers answerQueue
	busy    bool  // a handler runs, or producers are being opened
	paused  bool  // requests wait for that, or for earlier answers
	ending  error // no further request is handled, and the connection closes after its answers
	produce produceState
	inbox   inbox
	fetches bool // it has sent a Fetch

	// Handlers may use these too.
	clientID          string
	software          string // from ApiVersions
	oldestAPIVersions bool   // it has sent that in version 0
	login             login
	readers           readers
	session           fetchsession.Session
	quota             quotaWait
	refusal           error // set by a handler: the connection closes after its answer
}

func (f *Frontend) newConn(base *ingress.Conn, sasl bool) ingress.Session {
	c := &conn{Conn: base, front: f, opened: base.IO.Loop().Now(), accepted: time.Now()}
	c.ctx, c.cancel = context.WithCancel(f.core.Lifecycle.Context)
	c.inbox.c = c
	c.login = newLogin(sasl, f.core.Options.Authenticator != nil)
	if base.Refusal != nil { // Kafka has no answer for it
		c.Warn(ingress.KindRefused, "connection refused: "+base.Refusal.Error())
		base.IO.Close(base.Refusal)
	}
	return c
}

// Data implements ingress.Session.
func (c *conn) Data(root *eventloop.Root, data []byte) (consumed, need int, err error) {
	for {
		rest := data[consumed:]
		if c.logsInForSize(rest) {
			return consumed, 0, nil
		}
		size, err := c.frameSize(rest)
		switch {
		case err != nil:
			return consumed, 0, c.broken(err)
		case len(rest) == 0:
			return consumed, 0, nil
		case c.busy || c.ending != nil && c.produce.answer == nil:
			c.pause()
			return consumed, 0, nil
		case size > len(rest):
			return consumed, size, nil
		case !c.MayHandleFrame():
			return consumed, 0, nil
		}
		switch handled, err := c.request(root, rest[4:size:size]); {
		case err != nil:
			return consumed, 0, c.broken(err)
		case !handled:
			return consumed, 0, nil
		}
		consumed += size
		c.CountFrame()
	}
}

// frameSize returns the size of the first frame, or how many bytes it takes to tell. The limit is known when no handler runs.
func (c *conn) frameSize(data []byte) (int, error) {
	if len(data) < 6 || c.busy || c.ending != nil && c.produce.answer == nil {
		return 6, nil
	}
	size, limit := int64(binary.BigEndian.Uint32(data)), int64(maxRequest)
	if !c.login.admitted {
		limit = maxBeforeLogin
	} else if kmsg.Key(binary.BigEndian.Uint16(data[4:])) == kmsg.Produce {
		limit = max(maxProduce, 2*int64(c.front.core.Options.MaxMessageSize))
	}
	switch {
	case size > limit && data[0] == 0x16:
		return 0, errors.New("TLS on a Kafka listener without it: check the client's security.protocol")
	case size > limit:
		return 0, fmt.Errorf("a request of %d bytes, more than %d; or the client does not speak Kafka's protocol", size, limit)
	}
	return 4 + int(size), nil
}

// request handles one. If it reports false, the connection is paused or throttled, and the request comes again.
func (c *conn) request(root *eventloop.Root, frame []byte) (handled bool, _ error) {
	if c.login.state == loginBeforeRawToken {
		return c.start(frame, c.rawLogin), nil
	}
	r := reader{b: frame}
	h := readHeader(&r)
	if r.bad {
		return false, errMalformed
	}
	if err := c.front.checkServed(h.key, h.version); err != nil {
		return false, err
	}
	if string(h.clientID) != c.clientID {
		c.clientID = string(h.clientID)
	}
	if !c.front.keys[h.key].beforeLogin && c.produce.answer == nil {
		if ok, err := c.loggedIn(); !ok || c.heldByQuota(kmsg.Key(h.key)) {
			return false, err
		}
	}
	c.CountRequest()
	if kmsg.Key(h.key) == kmsg.Produce {
		return c.produceOrImport(root, h, r)
	}
	c.fetches = c.fetches || isFetch(kmsg.Key(h.key))
	return c.start(r.b, func(body []byte, a *answer) error { return c.decodeAndHandle(h, body, a) }), nil
}

func (f *Frontend) checkServed(key, version int16) error {
	switch {
	case key < 0 || int(key) >= len(f.keys) || !f.keys[key].served:
		return fmt.Errorf("the request %s (%d) is not supported", kmsg.NameForKey(key), key)
	case kmsg.Key(key) != kmsg.ApiVersions && (version < f.keys[key].least || version > f.keys[key].most):
		return fmt.Errorf("version %d of %s is not supported", version, kmsg.NameForKey(key))
	}
	return nil
}

// start runs a handler on a copy of its request, unless earlier requests are unanswered. The handler's error closes the
// connection.
func (c *conn) start(request []byte, handle func([]byte, *answer) error) bool {
	if len(c.answers.owed) > 0 {
		c.pause()
		return false
	}
	a, _ := c.answers.add()
	a.waiting, request = 1, bytes.Clone(request)
	var err error
	c.aside(func() { err = handle(request, a) }, func() {
		if err != nil {
			c.ending = c.broken(err)
		}
		a.waiting, c.ending = 0, cmp.Or(c.ending, c.refusal)
	})
	return true
}

// aside runs work on a goroutine, and then next on the loop. The connection handles no request meanwhile.
func (c *conn) aside(work, next func()) {
	c.busy = true
	go func() {
		work()
		c.Post(func() {
			c.busy = false
			if c.IsClosed {
				c.session.Close()
			}
			c.readAheadAfterWrite()
			next()
			c.writeAnswers()
			if c.ending == nil {
				c.resume()
			}
		})
	}()
}

// noAnswer is the result of a handler that has set conn.refusal, and whose response has no place for an error.
type noAnswer struct{ kmsg.Response }

// withBatches is the result of a handler that encodes it by hand.
type withBatches interface {
	encode(writer) ([]byte, []piece)
}

func isFetch(key kmsg.Key) bool { return key == kmsg.Fetch || key == kmsg.ShareFetch }

func (c *conn) decodeAndHandle(h header, body []byte, a *answer) error {
	key, req := &c.front.keys[h.key], kmsg.RequestForKey(h.key)
	var resp kmsg.Response
	req.SetVersion(h.version)
	if h.version < key.least || h.version > key.most {
		resp = unknownAPIVersion(key)
	} else {
		r := reader{b: body, flexible: req.IsFlexible()}
		r.skipTags()
		if r.bad || req.ReadFrom(r.b) != nil {
			return fmt.Errorf("%w: %s, version %d", errMalformed, kmsg.NameForKey(h.key), h.version)
		}
		resp = key.handle(c.ctx, c, req)
		resp.SetVersion(h.version)
	}
	if _, silent := resp.(noAnswer); silent {
		return nil
	}
	// A client must be able to read the header of ApiVersions before it knows the versions.
	w := writer{b: a.buf, flexible: resp.IsFlexible() && kmsg.Key(h.key) != kmsg.ApiVersions}
	w.begin(h.correlation)
	if f, ok := resp.(withBatches); ok {
		a.buf, a.batches = f.encode(w)
	} else {
		a.buf = resp.AppendTo(w.b)
	}
	return nil
}

func (c *conn) pause() {
	c.paused = true
	c.IO.PauseRead()
}

func (c *conn) resume() {
	if c.paused && !c.busy && !c.IsClosed {
		c.paused = false
		c.ResumeUnlessThrottled()
	}
}

// broken logs why the connection is closed, and returns that.
func (c *conn) broken(err error) error {
	c.Warn(ingress.KindBadFrame, "Kafka connection closed: "+err.Error(), "client", c.clientID)
	return err
}

// Tick implements ingress.Session.
func (c *conn) Tick(now time.Time) {
	if c.busy {
		return
	}
	c.session.Expire(now)
	switch {
	case c.ReadsPaused():
		c.opened = now
	case c.login.bySASL && !c.login.admitted && now.Sub(c.opened) > loginTimeout,
		len(c.answers.owed) == 0 && now.Sub(c.IO.LastRead()) > idleTimeout:
		c.IO.Close(errIdle)
	}
}

// Closed implements ingress.Session.
func (c *conn) Closed() {
	c.cancel()
	if !c.busy {
		c.session.Close()
	}
	for _, s := range c.produce.byID {
		c.closeSender(s)
	}
}

// Writable implements ingress.Session.
func (c *conn) Writable() {}

// Produces implements ingress.Session.
func (c *conn) Produces() bool { return len(c.produce.byID) > 0 }

// Consumes implements ingress.Session.
func (c *conn) Consumes() bool { return c.fetches }

// Probe implements serving.Client. Kafka's protocol has no ping, and its producers hold no place that another could want.
func (c *conn) Probe(done func(alive bool)) { done(!c.Gone()) }
