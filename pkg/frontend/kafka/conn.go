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
	"geminga/pkg/observe/audit"
	"geminga/pkg/security/auth"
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

// conn reads the requests of one connection, and passes each to the part that serves it. It belongs to its loop. The parts do not
// know it, so a handler, which runs on a goroutine, cannot touch what only the loop may use.
type conn struct {
	*ingress.Conn
	front  *Frontend
	ctx    context.Context // ends with the connection
	cancel context.CancelFunc
	noting context.Context // ctx with the notes of the auditor, for handlers

	// Only the loop uses these.
	opened        time.Time
	fetches       bool // it has sent a Fetch
	hasQuotaTimer bool
	pipeline      pipeline
	producer      producer

	// A handler uses these while it runs, and the loop at other times.
	client  client
	login   login
	fetcher fetcher
	quota   quotaMeter
	auditor auditor
}

func (f *Frontend) newConn(base *ingress.Conn, sasl bool) ingress.Session {
	c := &conn{Conn: base, front: f, opened: base.IO.Loop().Now()}
	c.ctx, c.cancel = context.WithCancel(f.core.Lifecycle.Context)
	c.client = client{front: f, peer: base, remote: base.Remote, listener: base.Listener, accepted: time.Now()}
	c.auditor.client, c.noting = &c.client, audit.WithNotes(c.ctx, &c.auditor.notes)
	c.login = newLogin(c.ctx, &c.client, sasl)
	c.quota = quotaMeter{client: &c.client, limiter: &f.core.Catalog.Access.Limiter}
	c.pipeline = pipeline{socket: base, afterWork: c.afterWork}
	c.fetcher = fetcher{client: &c.client, quota: &c.quota, presence: &presence{}}
	c.producer = producer{
		ctx: c.ctx, client: &c.client, socket: base, pipeline: &c.pipeline, quota: &c.quota, owner: c,
		checks: batchChecks{ctx: c.ctx, front: f},
	}
	c.producer.inbox.producer = &c.producer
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
		case c.pipeline.busy || c.pipeline.ending != nil && !c.producer.inRequest():
			c.pipeline.pause()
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
	if len(data) < 6 || c.pipeline.busy || c.pipeline.ending != nil && !c.producer.inRequest() {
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
		return c.start(frame, c.login.rawLogin), nil
	}
	r := reader{b: frame}
	h := readHeader(&r)
	if r.bad {
		return false, errMalformed
	}
	if err := c.front.checkServed(h.key, h.version); err != nil {
		return false, err
	}
	if string(h.clientID) != c.client.clientID {
		c.client.clientID = string(h.clientID)
	}
	if !c.front.keys[h.key].beforeLogin && !c.producer.inRequest() {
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
	if len(c.pipeline.answers.owed) > 0 {
		c.pipeline.pause()
		return false
	}
	a, _ := c.pipeline.answers.add()
	a.waiting, request = 1, bytes.Clone(request)
	var err error
	c.pipeline.aside(func() { err = handle(request, a) }, func() {
		if err != nil {
			c.pipeline.ending = c.broken(err)
		}
		a.waiting, c.pipeline.ending = 0, cmp.Or(c.pipeline.ending, c.client.refusal)
	})
	return true
}

// noAnswer is the result of a handler that has set client.refusal, and whose response has no place for an error.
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
		resp = key.handle(c.noting, c, req)
		resp.SetVersion(h.version)
		c.auditor.answered(req, resp)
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

// broken logs why the connection is closed, and returns that.
func (c *conn) broken(err error) error {
	c.Warn(ingress.KindBadFrame, "Kafka connection closed: "+err.Error(), "client", c.client.clientID)
	return err
}

// Tick implements ingress.Session.
func (c *conn) Tick(now time.Time) {
	if c.pipeline.busy {
		return
	}
	c.pipeline.worker.StopIfUnused()
	c.fetcher.session.Expire(now)
	switch {
	case c.ReadsPaused():
		c.opened = now
	case c.login.bySASL && !c.login.admitted && now.Sub(c.opened) > loginTimeout,
		len(c.pipeline.answers.owed) == 0 && now.Sub(c.IO.LastRead()) > idleTimeout:
		c.IO.Close(errIdle)
	}
}

// Closed implements ingress.Session.
func (c *conn) Closed() {
	c.cancel()
	c.fetcher.presence.gone.Store(true)
	c.pipeline.worker.Stop()
	if !c.pipeline.busy {
		c.fetcher.session.Close()
	}
	c.producer.closeAll()
}

// Writable implements ingress.Session.
func (c *conn) Writable() {}

// Produces implements ingress.Session.
func (c *conn) Produces() bool { return len(c.producer.byID) > 0 }

// Consumes implements ingress.Session.
func (c *conn) Consumes() bool { return c.fetches }

// Probe implements serving.Client. Kafka's protocol has no ping, and its producers hold no place that another could want.
func (c *conn) Probe(done func(alive bool)) { done(!c.Gone()) }

// produceOrImport decodes a large import only for a superuser, since that takes several times its size.
func (c *conn) produceOrImport(root *eventloop.Root, h header, r reader) (handled bool, _ error) {
	if !isImport(h, r) {
		return c.producer.handle(root, h, r)
	}
	return c.start(r.b, func(body []byte, a *answer) error {
		if len(body) > maxRequest {
			if err := c.client.asSuperuser(c.ctx); err != nil {
				return err
			}
		}
		return c.decodeAndHandle(h, body, a)
	}), nil
}

// loggedIn reports whether requests may be served. On a listener without SASL it first authenticates the client by its
// certificate, or as the anonymous role, and has the request wait for that.
func (c *conn) loggedIn() (bool, error) {
	if c.login.state != loginByCertificate {
		err := c.login.check(c.IO.Loop().Now())
		return err == nil, err
	}
	c.logInByCertificate()
	return false, nil
}

func (c *conn) logInByCertificate() {
	var credentials auth.Credentials
	if chain := c.IO.PeerChain(); len(chain) > 0 {
		credentials = auth.Credentials{Method: auth.MethodTLS, Certificate: chain[0]}
	}
	c.pipeline.pause()
	logIn := func() { c.client.refusal = c.login.endLogin(c.login.identify(credentials)) }
	c.pipeline.aside(logIn, func() { c.pipeline.ending = c.client.refusal })
}

// logsInForSize starts the login of a listener without SASL, and reports true, if the next frame is larger than the limit before
// the login allows. A producer may send its first batch without any request before it that needs a login.
func (c *conn) logsInForSize(data []byte) bool {
	if c.pipeline.busy || c.pipeline.ending != nil || c.login.state != loginByCertificate || len(data) < 4 ||
		binary.BigEndian.Uint32(data) <= maxBeforeLogin {
		return false
	}
	c.logInByCertificate()
	return true
}

// heldByQuota pauses the connection, and reports true, if a request has to wait.
func (c *conn) heldByQuota(request kmsg.Key) bool {
	wait := c.quota.wait(request)
	if wait <= 0 {
		return false
	}
	c.pipeline.pause()
	if !c.hasQuotaTimer {
		c.hasQuotaTimer = true
		time.AfterFunc(min(wait, time.Second), func() { c.Post(c.endQuotaWait) }) // the quota may be raised meanwhile
	}
	return true
}

func (c *conn) endQuotaWait() {
	c.hasQuotaTimer = false
	c.pipeline.resumeUnlessEnding()
}

// afterWork runs on the loop when a handler has returned.
//
// It begins the planned reads in the loop's next turn, when the socket has the last answer. Begun earlier, they would take the
// processors from that write, and the consumer would wait for them instead of working meanwhile.
func (c *conn) afterWork() {
	if c.IsClosed {
		c.fetcher.session.Close()
	}
	if len(c.fetcher.planned) == 0 {
		return
	}
	c.Post(func() {
		if !c.pipeline.busy && !c.IsClosed {
			c.fetcher.readAhead()
		}
	})
}
