package health

import (
	"context"
	"net/http"
	"net/http/pprof"
)

// Handler serves the paths that every daemon has.
type Handler struct {
	*probes
	mux *http.ServeMux
}

// NewHandler returns a handler for valid options. restrict guards the paths that show internals; nil leaves them open.
func NewHandler(o Options, restrict func(http.HandlerFunc) http.HandlerFunc) (*Handler, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if restrict == nil {
		restrict = func(serve http.HandlerFunc) http.HandlerFunc { return serve }
	}
	h := &Handler{probes: newProbes(&o), mux: http.NewServeMux()}
	h.route(restrict)
	return h, nil
}

// ServeHTTP answers what has no route in JSON.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route, pattern := h.mux.Handler(r)
	if pattern != "" {
		h.mux.ServeHTTP(w, r) // not route: the mux sets the path's values
		return
	}
	// The mux knows whether the path or only the method is wrong.
	recorded := &headerRecorder{header: http.Header{}}
	route.ServeHTTP(recorded, r)
	if recorded.code == http.StatusMethodNotAllowed {
		w.Header().Set("Allow", recorded.header.Get("Allow"))
		WriteReason(w, recorded.code, "method "+r.Method+" is not supported here")
		return
	}
	WriteReason(w, http.StatusNotFound, "no such path: "+r.URL.Path)
}

func (h *Handler) route(restrict func(http.HandlerFunc) http.HandlerFunc) {
	h.mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { WriteText(w, http.StatusOK, "ok") })
	h.mux.HandleFunc("GET /readyz", h.serveReady)
	h.mux.HandleFunc("GET /status.html", h.ServeStatusPage)
	if h.opts.Metrics != nil {
		h.mux.Handle("GET /metrics", h.opts.Metrics)
		h.mux.Handle("GET /metrics/", h.opts.Metrics) // where Pulsar's redirect leads
	}
	if h.opts.Status != nil {
		h.mux.HandleFunc("GET /status", restrict(h.serveStatus))
	}
	if h.opts.Pprof {
		h.mux.HandleFunc("/debug/pprof/", restrict(pprof.Index))
		h.mux.HandleFunc("/debug/pprof/cmdline", restrict(pprof.Cmdline))
		h.mux.HandleFunc("/debug/pprof/profile", restrict(pprof.Profile))
		h.mux.HandleFunc("/debug/pprof/symbol", restrict(pprof.Symbol))
		h.mux.HandleFunc("/debug/pprof/trace", restrict(pprof.Trace))
		h.mux.HandleFunc("/debug/pprof/mutex", restrict(contentionProfile("mutex", sampleLocks)))
		h.mux.HandleFunc("/debug/pprof/block", restrict(contentionProfile("block", sampleBlocking)))
	}
}

// headerRecorder keeps the status and headers of an answer, and drops its body.
type headerRecorder struct {
	header http.Header
	code   int
}

func (c *headerRecorder) Header() http.Header { return c.header }

func (c *headerRecorder) Write(b []byte) (int, error) { return len(b), nil }

func (c *headerRecorder) WriteHeader(code int) { c.code = code }

func (h *Handler) serveStatus(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), h.opts.RequestTimeout)
	defer cancel()
	status, err := h.opts.Status(ctx)
	if err != nil {
		WriteReason(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	WriteJSON(w, http.StatusOK, status)
}
