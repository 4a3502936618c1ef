package health

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"
)

// probe runs a check: one at a time, and never longer than its caller waits.
type probe struct {
	check Check
	free  chan struct{} // holds a token while the check does not run
}

func newProbe(c Check) *probe {
	p := &probe{check: c, free: make(chan struct{}, 1)}
	p.free <- struct{}{}
	return p
}

// start runs the check on a goroutine of its own, once it is free. The answer comes once; ctx bounds the wait for it.
func (p *probe) start(ctx context.Context) <-chan error {
	answer := make(chan error, 1)
	go func() { // ends with the check; the check is given ctx
		select {
		case <-p.free:
			answer <- p.check.Func(ctx)
			p.free <- struct{}{}
		case <-ctx.Done():
			answer <- errBusy
		}
	}()
	return answer
}

// wait waits for an answer of start.
func wait(ctx context.Context, answer <-chan error) error {
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-answer:
		return err
	default:
		return errTooSlow
	}
}

// Reason is why a daemon is not ready.
type Reason struct {
	Check  string `json:"check"`
	Reason string `json:"reason"`
}

// Readiness is the answer of /readyz.
type Readiness struct {
	Ready    bool     `json:"ready"`
	Reasons  []Reason `json:"reasons"`
	Warnings []string `json:"warnings,omitempty"`
}

// WritesCheck is the name of Options.Writable among the reasons.
const WritesCheck = "writes"

// NewReadiness is ready until an error is added.
func NewReadiness() Readiness { return Readiness{Ready: true, Reasons: []Reason{}} }

// Add takes the outcome of a check.
func (r *Readiness) Add(check string, err error) {
	if err != nil {
		r.Ready, r.Reasons = false, append(r.Reasons, Reason{check, err.Error()})
	}
}

// probes serves the checks of readiness and health.
type probes struct {
	opts   *Options
	ready  []*probe
	health *probe // Options.Health; nil: there is none
}

func newProbes(o *Options) *probes {
	ps := &probes{opts: o}
	for _, c := range o.Ready {
		ps.ready = append(ps.ready, newProbe(c))
	}
	if o.Health != nil {
		ps.health = newProbe(Check{Name: "health", Func: o.Health})
	}
	return ps
}

// readiness runs all checks at the same time.
func (ps *probes) readiness(ctx context.Context) Readiness {
	ctx, cancel := context.WithTimeout(ctx, ps.opts.CheckTimeout)
	defer cancel()
	answers := make([]<-chan error, len(ps.ready))
	for i, p := range ps.ready {
		answers[i] = p.start(ctx)
	}
	res := NewReadiness()
	for i, answer := range answers {
		res.Add(ps.ready[i].check.Name, wait(ctx, answer))
	}
	return res
}

// Readiness is what /readyz answers.
func (h *Handler) Readiness(ctx context.Context) Readiness { return h.withWarnings(ctx, true) }

func (ps *probes) withWarnings(ctx context.Context, checkWrites bool) Readiness {
	res := ps.readiness(ctx)
	if ps.opts.Writable != nil && checkWrites {
		res.Add(WritesCheck, ps.opts.Writable())
	}
	if ps.opts.Warnings != nil {
		res.Warnings = ps.opts.Warnings()
	}
	return res
}

func (ps *probes) serveReady(w http.ResponseWriter, r *http.Request) {
	exclude := r.URL.Query().Get("exclude")
	if exclude != "" && exclude != WritesCheck {
		WriteReason(w, http.StatusBadRequest, "only the check "+WritesCheck+" can be excluded, not "+strconv.Quote(exclude))
		return
	}
	res := ps.withWarnings(r.Context(), exclude == "")
	code := http.StatusOK
	if !res.Ready {
		code = http.StatusServiceUnavailable
	}
	WriteJSON(w, code, res)
}

// ServeStatusPage is readiness for load balancers, in one word.
func (ps *probes) ServeStatusPage(w http.ResponseWriter, r *http.Request) {
	res := ps.readiness(r.Context())
	if !res.Ready {
		WriteReason(w, http.StatusServiceUnavailable, res.Reasons[0].Check+": "+res.Reasons[0].Reason)
		return
	}
	WriteText(w, http.StatusOK, "ok")
}

// ServeHealth runs Options.Health, and logs a failure with its duration.
func (ps *probes) ServeHealth(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), ps.opts.CheckTimeout)
	defer cancel()
	begin := time.Now()
	if err := wait(ctx, ps.health.start(ctx)); err != nil {
		ps.opts.Logger.Warn("health check failed", "after", time.Since(begin), "error", err)
		WriteReason(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	WriteText(w, http.StatusOK, "ok")
}

var (
	errBusy    = errors.New("the check before is still running")
	errTooSlow = errors.New("no answer in time")
)
