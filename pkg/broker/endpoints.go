package broker

import (
	"cmp"
	"errors"
)

// The owner of a topic lacks the kind of port that the client uses, as happens while TLS is turned on broker by broker.
var (
	errNoTLSPort   = errors.New("the topic's broker has no brokerServicePortTls")
	errNoPlainPort = errors.New("the topic's broker serves only pulsar+ssl://")
)

// Endpoints are the URLs of one service of a broker without and with TLS. Either may be empty.
type Endpoints struct{ Plain, TLS string }

// Any returns the URL that stands for the broker.
func (e Endpoints) Any() string { return cmp.Or(e.Plain, e.TLS) }

// For returns the URL for a caller. One that uses TLS never gets a plain URL, to which it would send its credentials.
func (e Endpoints) For(tls bool) string {
	if tls {
		return e.TLS
	}
	return e.Any()
}

// Service returns the pulsar:// and pulsar+ssl:// URLs.
func (m Member) Service() Endpoints { return Endpoints{m.ServiceURL, m.TLSURL} }

// Web returns the http:// and https:// URLs.
func (m Member) Web() Endpoints { return Endpoints{m.WebURL, m.WebURLTLS} }

// Service returns the pulsar:// and pulsar+ssl:// URLs.
func (l Location) Service() Endpoints { return Endpoints{l.ServiceURL, l.TLSURL} }

// Web returns the http:// and https:// URLs.
func (l Location) Web() Endpoints { return Endpoints{l.WebURL, l.WebURLTLS} }

func (p lookupResult) service() Endpoints { return Endpoints{p.url, p.urlTLS} }

// checkTransport reports that a client would find no URL of its kind in the answer to a lookup.
func (e Endpoints) checkTransport(tls bool) error {
	switch {
	case tls && e.TLS == "":
		return errNoTLSPort
	case !tls && e.Plain == "":
		return errNoPlainPort
	}
	return nil
}
