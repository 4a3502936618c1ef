package admin

import (
	"context"
	"net/http"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
)

// lookupAnswer is Pulsar's LookupData.
type lookupAnswer struct {
	BrokerURL    string `json:"brokerUrl"`
	BrokerURLTLS string `json:"brokerUrlTls"`
	HTTPURL      string `json:"httpUrl"`
	HTTPURLTLS   string `json:"httpUrlTls"`
	NativeURL    string `json:"nativeUrl"`
	BrokerURLSSL string `json:"brokerUrlSsl"` // the older name of brokerUrlTls
}

// lookupAtCandidate repeats a lookup at the broker that should become the owner. This spares the client a redirect, on which
// libcurl, and so the clients for C++, Python and Node, would drop its credentials.
func (f *forwarder) lookupAtCandidate(ctx context.Context, r *http.Request, at ownership.Location) error {
	target := at.Web().For(f.tls) + r.URL.EscapedPath() + "?" + queryAuthoritative + "=true"
	ctx, cancel := context.WithTimeout(ctx, f.checkTimeout) // leaves time for the redirect
	defer cancel()
	return peerCall{method: http.MethodGet, answer: &lookupAnswer{}}.send(ctx, f.client, target)
}

// serveLookup names the owner. A broker that should become the owner is asked itself, by a redirect.
func (f *forwarder) serveLookup(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	at, err := f.lookups.Locate(ctx, name, authoritative(r))
	if err == nil && !at.Owned && !at.Provisional && f.authenticates && !authoritative(r) &&
		f.lookupAtCandidate(ctx, r, at) == nil {
		at, err = f.lookups.Locate(ctx, name, false)
	}
	switch {
	case err != nil:
		return err
	case !at.Owned && !at.Provisional:
		return f.redirect(w, r, at)
	}
	service, err := f.listeners.ListenerURLs(ctx, at.Service(), f.listener(r))
	if err != nil {
		return err
	}
	web, err := f.clientWebURLs(r, at.Web())
	return reply(w, lookupAnswer{
		BrokerURL: service.Plain, BrokerURLTLS: service.TLS, HTTPURL: web.Plain, HTTPURLTLS: web.TLS, NativeURL: service.Plain,
		BrokerURLSSL: service.TLS,
	}, err)
}
