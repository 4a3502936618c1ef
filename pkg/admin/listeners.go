package admin

import (
	"cmp"
	"context"
	"net/http"
)

// Listeners translates a broker's addresses for a client of a listener.
type Listeners interface {
	ListenerURL(ctx context.Context, serviceURL, listener string) (string, error)
	ListenerWebURL(ctx context.Context, webURL, listener string) (string, error)
}

// listener is the one that a request names, or else that of the port.
func (h *handler) listener(r *http.Request) string {
	return cmp.Or(r.URL.Query().Get("listenerName"), r.Header.Get("X-Pulsar-ListenerName"), h.opts.Listener)
}

// clientWebURL returns the address at which the sender of r reaches a broker's HTTP port.
func (h *handler) clientWebURL(r *http.Request, webURL string) (string, error) {
	l, ok := h.opts.Broker.(Listeners)
	if !ok {
		return webURL, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), h.opts.RequestTimeout)
	defer cancel()
	return l.ListenerWebURL(ctx, webURL, h.listener(r))
}
