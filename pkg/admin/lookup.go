package admin

import (
	"context"
	"net/http"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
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

// askToOwn repeats a lookup at the broker that should become the owner. This spares the client a redirect, on which
// libcurl, and so the clients for C++, Python and Node, would drop its credentials.
func (h *handler) askToOwn(ctx context.Context, r *http.Request, at broker.Location) error {
	target := at.Web().For(h.opts.PeerTLS) + r.URL.EscapedPath() + "?" + queryAuthoritative + "=true"
	ctx, cancel := context.WithTimeout(ctx, h.opts.CheckTimeout) // leaves time for the redirect
	defer cancel()
	return call{method: http.MethodGet, answer: &lookupAnswer{}}.send(ctx, h.opts.Client, target)
}

// serveLookup names the owner. A broker that should become the owner is asked itself, by a redirect.
func (h *handler) serveLookup(w http.ResponseWriter, r *http.Request) {
	h.withTopic(w, r, func(ctx context.Context, name protocol.TopicName) error {
		if _, ok := h.opts.Broker.(Locator); !ok {
			return errNotYet
		}
		at, err := h.locate(ctx, name, authoritative(r))
		if err == nil && !at.Owned && h.opts.Authenticator != nil && !authoritative(r) && h.askToOwn(ctx, r, at) == nil {
			at, err = h.locate(ctx, name, false)
		}
		switch {
		case err != nil:
			return err
		case !at.Owned:
			return h.redirect(w, r, at)
		}
		service := at.Service()
		if l, ok := h.opts.Broker.(Listeners); ok {
			if service, err = l.ListenerURLs(ctx, service, h.listener(r)); err != nil {
				return err
			}
		}
		web, err := h.clientWebURLs(r, at.Web())
		if err != nil {
			return err
		}
		writeJSON(w, http.StatusOK, lookupAnswer{
			BrokerURL: service.Plain, BrokerURLTLS: service.TLS, HTTPURL: web.Plain, HTTPURLTLS: web.TLS, NativeURL: service.Plain, BrokerURLSSL: service.TLS,
		})
		return nil
	})
}
