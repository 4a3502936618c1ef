package pulsar

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// LOOKUP tells which broker serves a topic. Connect: this one, which now owns the topic's bundle. Redirect: the client asks
// another broker with authoritative set, and that one takes the bundle if it is free, so there are few hops. A retryable error is
// retried for RetryFor, and only then answered as Failed, with lookupErrorCode.
func handleLookup(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.LookupTopic
	request, began := req.GetRequestId(), time.Now()
	name, _, err := naming.ParseAnyName(req.GetTopic())
	if err != nil {
		c.replyLookup(request, ownership.Location{}, err)
		return nil
	}
	answer := func(p ownership.Location, err error) {
		c.server.lookups.Counts.Add(p, err, time.Since(began))
		c.replyLookup(request, p, err)
	}
	listener := cmp.Or(req.GetAdvertisedListenerName(), c.Listener)
	c.lookedUp, c.lookupListener = true, strings.Clone(clip(listener, serving.MaxClientName))
	if at, ok := c.server.lookups.LocateIfHere(name); ok {
		if own, known := c.server.listeners.OwnListener(listener); known {
			at.ServiceURL, at.TLSURL = own.Plain, own.TLS
			answer(at, nil)
			return nil
		}
	}
	secure, internal := c.IO.TLS(), c.identity.Internal
	ingress.AskMetadata(c.Conn, func(ctx context.Context) (ownership.Location, error) {
		p, err := c.server.lookups.Locate(ctx, name, req.GetAuthoritative())
		if err == nil && !p.Here && listener == "" && !internal {
			err = checkTransport(p.Service(), secure)
		}
		if err != nil {
			return ownership.Location{}, err
		}
		at, err := c.server.listeners.ListenerURLs(ctx, p.Service(), listener)
		p.ServiceURL, p.TLSURL = at.Plain, at.TLS
		return p, err
	}, answer)
	return nil
}

func (c *conn) replyLookup(request uint64, p ownership.Location, err error) {
	r := &pulsarpb.CommandLookupTopicResponse{RequestId: proto.Uint64(request)}
	switch {
	case err != nil:
		code := c.lookupErrorCode(err)
		r.Response = pulsarpb.CommandLookupTopicResponse_Failed.Enum()
		r.Error, r.Message = code.Enum(), proto.String(c.server.errors.text(code, err))
	case p.Here:
		r.Response = pulsarpb.CommandLookupTopicResponse_Connect.Enum()
		r.Authoritative, r.ProxyThroughServiceUrl = proto.Bool(true), proto.Bool(c.server.opts.Standalone)
	default:
		r.Response = pulsarpb.CommandLookupTopicResponse_Redirect.Enum()
		r.Authoritative, r.ProxyThroughServiceUrl = proto.Bool(true), proto.Bool(false)
	}
	if p.ServiceURL != "" {
		r.BrokerServiceUrl = proto.String(p.ServiceURL)
	}
	if p.TLSURL != "" {
		r.BrokerServiceUrlTls = proto.String(p.TLSURL)
	}
	c.reply(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_LOOKUP_RESPONSE.Enum(), LookupTopicResponse: r})
}

// The owner of a topic lacks the kind of port that the client uses, as happens while TLS is turned on broker by broker.
var (
	errNoTLSPort   = errors.New("the topic's broker has no brokerServicePortTls")
	errNoPlainPort = errors.New("the topic's broker serves only pulsar+ssl://")
)

// checkTransport reports that a client would find no URL of its kind in the answer to a lookup.
func checkTransport(e ownership.Endpoints, tls bool) error {
	switch {
	case tls && e.TLS == "":
		return errNoTLSPort
	case !tls && e.Plain == "":
		return errNoPlainPort
	}
	return nil
}
