package broker

import (
	"context"
	"fmt"

	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// Directory answers the questions of the admin API: of a topic that is served here, and of names that any broker can
// look up. Its methods block until the answer or the end of the context; any goroutine.
type Directory struct{ server *Server }

// Directory returns the server's answers for the admin API.
func (s *Server) Directory() Directory { return Directory{s} }

// TopicStats returns the figures of a topic that exists and that this broker serves; it is opened if need be.
func (d Directory) TopicStats(ctx context.Context, name protocol.TopicName) (topic.Stats, error) {
	return onTopic(ctx, d, name, func(h *hosted, done func(topic.Stats, error)) {
		h.t.Stats(func(st topic.Stats) { done(st, nil) })
	})
}

// onTopic calls do on the executor of a topic that exists and that this broker is to serve, and waits for its answer.
func onTopic[T any](ctx context.Context, d Directory, name protocol.TopicName, do func(*hosted, func(T, error))) (zero T, _ error) {
	b, err := d.take(ctx, name)
	if err != nil {
		return zero, err
	}
	return await(ctx, name.String(), func(done func(T, error)) {
		d.server.topics.openIf(d.exists, name, b, func(h *hosted, err error) {
			if err != nil {
				var none T
				done(none, err)
				return
			}
			do(h, done)
		})
	})
}

// change is onTopic without a result.
func (d Directory) change(ctx context.Context, name protocol.TopicName, do func(*hosted, func(error))) error {
	_, err := onTopic(ctx, d, name, func(h *hosted, done func(struct{}, error)) {
		do(h, func(err error) { done(struct{}{}, err) })
	})
	return err
}

// take returns the bundle of a topic that this broker is to serve.
func (d Directory) take(ctx context.Context, name protocol.TopicName) (*bundle, error) {
	p, err := d.find(ctx, name, true)
	if err == nil && p.bundle == nil {
		err = fmt.Errorf("%w: %s", errNotOwner, p.service().Any())
	}
	return p.bundle, err
}

// Location is where a topic is served.
type Location struct {
	Here  bool // by this broker
	Owned bool // false: by nobody so far; the addresses are those of the broker that should take it
	// Addresses of the broker, empty when there is none of the kind: pulsar://, pulsar+ssl://, http://, https://.
	ServiceURL, TLSURL, WebURL, WebURLTLS string
}

// Locate returns where a topic is served. A topic that nobody owns is taken by this broker if it is the candidate, or if
// authoritative: another broker thought that it is.
func (d Directory) Locate(ctx context.Context, name protocol.TopicName, authoritative bool) (Location, error) {
	p, err := d.find(ctx, name, authoritative)
	switch {
	case err != nil:
		return Location{}, err
	case p.bundle != nil:
		u := d.server.urls.Load()
		return Location{true, true, u.plain, u.tls, d.server.opts.AdvertisedWebURL, d.server.opts.AdvertisedWebURLTLS}, nil
	}
	return Location{false, p.owned, p.url, p.urlTLS, p.web, p.webTLS}, nil
}

func (d Directory) find(ctx context.Context, name protocol.TopicName, authoritative bool) (place, error) {
	if err := d.checkNamespace(ctx, name.NamespaceName()); err != nil {
		return place{}, err
	}
	return await(ctx, "lookup of "+name.String(), func(done func(place, error)) { d.server.owners.lookup(name, authoritative, done) })
}

// await turns an asynchronous call into a blocking one.
func await[T any](ctx context.Context, what string, call func(done func(T, error))) (T, error) {
	type answer struct {
		v   T
		err error
	}
	answers := make(chan answer, 1)
	call(func(v T, err error) { answers <- answer{v, err} })
	select {
	case a := <-answers:
		return a.v, a.err
	case <-ctx.Done():
		var zero T
		return zero, fmt.Errorf("%s: %w", what, ctx.Err())
	}
}
