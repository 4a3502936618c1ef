package admin

import (
	"context"
	"net/http"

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

// serveLookup names the owner. A broker that should become the owner is asked itself, by a redirect.
func (h *handler) serveLookup(w http.ResponseWriter, r *http.Request) {
	h.withTopic(w, r, func(ctx context.Context, name protocol.TopicName) error {
		if _, ok := h.opts.Broker.(Locator); !ok {
			return errNotYet
		}
		at, err := h.locate(ctx, name, authoritative(r))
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
