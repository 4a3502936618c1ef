package client

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// session is one registration of a producer or consumer with a broker. Each has a new id, so that nothing which a broker sent
// to an earlier one is taken for the present. The zero session is none.
type session struct {
	*conn
	id uint64
}

// linkUser is the producer or consumer of one partition.
type linkUser interface {
	// register asks the broker to accept the session.
	register(ctx context.Context, s session) error
	// connected begins to use a session that the broker has accepted.
	connected(s session)
	disconnected(s session)
	// handle runs on the connection's reader, and must not wait.
	handle(s session, cmd *pulsarpb.BaseCommand, payload []byte)
	closeCommand(id uint64, request *uint64) *pulsarpb.BaseCommand
	// failed says that reconnecting was refused for good.
	failed(err error)
}

// link keeps a producer or consumer registered with the owner of its partition.
type link struct {
	client *Client
	topic  naming.TopicName
	group  string
	user   linkUser
	life   context.Context
	// turn is held by whoever connects, seeks or closes.
	turn chan struct{}

	mu      sync.Mutex
	current session
}

func newLink(life context.Context, c *Client, topic naming.TopicName, group string, user linkUser) *link {
	return &link{client: c, topic: topic, group: group, user: user, life: life, turn: make(chan struct{}, 1)}
}

// exclusively runs f while nobody else connects or closes. Its context ends with ctx, the link or the operation timeout.
func (l *link) exclusively(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := l.client.operation(ctx)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer context.AfterFunc(l.life, func() { end(endOf(l.life)) })()
	select {
	case l.turn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-l.turn }()
	if l.life.Err() != nil {
		return endOf(l.life)
	}
	return f(ctx)
}

// open connects for the first time.
func (l *link) open(ctx context.Context) error {
	return l.exclusively(ctx, func(ctx context.Context) error {
		return retry(ctx, passing, func() error { return l.connect(ctx) })
	})
}

// connect makes one attempt, unless there is a session. The caller has the turn.
func (l *link) connect(ctx context.Context) error {
	if l.session().conn != nil {
		return nil
	}
	r, err := l.client.lookup(ctx, l.topic.String())
	if err != nil {
		return err
	}
	r.group = l.group
	cn, err := l.client.connect(ctx, r)
	if err != nil {
		return err
	}
	s := session{cn, l.client.ids.Add(1)}
	if !cn.add(s.id, l) {
		return cn.err()
	}
	if err := l.user.register(ctx, s); err != nil {
		l.abandon(s)
		return err
	}
	l.mu.Lock()
	l.current = s
	l.mu.Unlock()
	l.user.connected(s)
	if !cn.has(s.id) { // lost may have been called before there was a session to lose
		l.drop(s)
		return fmt.Errorf("%w: the broker has closed %s", errDisconnected, l.topic)
	}
	return nil
}

// abandon tells the broker to forget a session, which it may have accepted without our knowing.
func (l *link) abandon(s session) {
	s.remove(s.id)
	s.send(l.user.closeCommand(s.id, new(l.client.ids.Add(1))))
}

func (l *link) session() session {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// drop reports whether s was the present session.
func (l *link) drop(s session) bool {
	l.mu.Lock()
	present := l.current == s && s.conn != nil
	if present {
		l.current = session{}
	}
	l.mu.Unlock()
	l.user.disconnected(s)
	return present
}

// lost is called when the connection has ended, or the broker has closed the producer or consumer.
func (l *link) lost(cn *conn, id uint64) {
	if l.drop(session{cn, id}) {
		l.client.spawn(l.reconnect)
	}
}

// restart replaces a session that is out of step.
func (l *link) restart(s session) {
	l.abandon(s)
	l.lost(s.conn, s.id)
}

func (l *link) reconnect() {
	err := retry(l.life, passingOnReconnect, func() error {
		err := l.exclusively(l.life, l.connect)
		if err != nil && l.life.Err() == nil {
			l.client.opts.Logger.Debug("not yet reconnected", "topic", l.topic.String(), "error", err)
		}
		return err
	})
	if err != nil && l.life.Err() == nil {
		l.user.failed(fmt.Errorf("%s: %w", l.topic, err))
	}
}

// request sends a command about the producer or consumer, after waiting for a session. The caller has the turn.
func (l *link) request(
	ctx context.Context, build func(id uint64, request *uint64) *pulsarpb.BaseCommand,
) (answer *pulsarpb.BaseCommand, err error) {
	var s session
	lostMeanwhile := func(err error) bool {
		return s.conn == nil && passingOnReconnect(err) || s.conn != nil && passing(err) && !s.has(s.id) ||
			errors.Is(err, errDisconnected)
	}
	err = retry(ctx, lostMeanwhile, func() (err error) {
		s = session{}
		if err := l.connect(ctx); err != nil {
			return err
		}
		if s = l.session(); s.conn == nil {
			return errDisconnected
		}
		answer, err = s.request(ctx, func(request *uint64) *pulsarpb.BaseCommand { return build(s.id, request) })
		return err
	})
	return answer, err
}

// close waits until the broker has removed the producer or consumer. The link's life must have ended.
func (l *link) close(ctx context.Context) error {
	l.turn <- struct{}{} // its holder is about to see that the life has ended
	defer func() { <-l.turn }()
	s := l.session()
	if !l.drop(s) {
		return nil
	}
	s.remove(s.id)
	ctx, cancel := l.client.operation(ctx)
	defer cancel()
	_, err := s.request(ctx, func(request *uint64) *pulsarpb.BaseCommand { return l.user.closeCommand(s.id, request) })
	return err
}

// closeAll closes every link, also after an error.
func closeAll(ctx context.Context, links []*link) error {
	var mu sync.Mutex
	var first error
	_ = forAll(links, func(l *link) error {
		err := l.close(ctx)
		mu.Lock()
		defer mu.Unlock()
		if first == nil {
			first = err
		}
		return nil
	})
	return first
}
