package admin

import (
	"cmp"
	"context"
	"net/http"

	"geminga/pkg/broker"
)

// Listeners translates a broker's addresses for a client of a listener.
type Listeners interface {
	ListenerURLs(ctx context.Context, service broker.Endpoints, listener string) (broker.Endpoints, error)
	ListenerWebURLs(ctx context.Context, web broker.Endpoints, listener string) (broker.Endpoints, error)
}

// listener is the one that a request names, or else that of the port.
func (h *handler) listener(r *http.Request) string {
	return cmp.Or(r.URL.Query().Get("listenerName"), r.Header.Get("X-Pulsar-ListenerName"), h.opts.Listener)
}

// clientWebURLs returns the addresses at which the sender of r reaches a broker's HTTP ports.
func (h *handler) clientWebURLs(r *http.Request, web broker.Endpoints) (broker.Endpoints, error) {
	l, ok := h.opts.Broker.(Listeners)
	if !ok {
		return web, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), h.opts.RequestTimeout)
	defer cancel()
	return l.ListenerWebURLs(ctx, web, h.listener(r))
}
