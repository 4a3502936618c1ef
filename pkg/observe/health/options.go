package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"geminga/pkg/sys/network"
)

// Check is one condition of readiness.
type Check struct {
	Name string
	Func func(ctx context.Context) error // nil: fulfilled; an error says in plain words what is missing
}

// Options of the HTTP port. Whatever is nil is not served.
type Options struct {
	Address string          // host:port, for Open
	Network network.Network // of that address; nil: the operating system's

	TLS *tls.Config // makes Open serve https
	// VerifyClient checks the certificates of clients if TLS accepts them unchecked.
	VerifyClient func([]*x509.Certificate) ([][]*x509.Certificate, error)

	Ready   []Check                                // all must hold: /readyz, /status.html, /admin/v2/brokers/ready
	Health  func(ctx context.Context) error        // a message's round trip, or as much of it as can be: /admin/v2/brokers/health
	Status  func(ctx context.Context) (any, error) // for people, as JSON: /status
	Metrics http.Handler                           // /metrics
	Pprof   bool                                   // /debug/pprof: costs CPU and shows internals

	// Writable is the check "writes" of /readyz alone: load balancers go on sending consumers and operators, who can make room.
	Writable func() error
	Warnings func() []string // what /readyz names without failing

	CheckTimeout   time.Duration // of a probe
	RequestTimeout time.Duration // of any other request

	Logger *slog.Logger
}

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	if o.Address == "" {
		o.Address = "127.0.0.1:8080"
	}
	if o.CheckTimeout == 0 {
		o.CheckTimeout = 5 * time.Second
	}
	if o.RequestTimeout == 0 {
		o.RequestTimeout = 30 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate reports all faults.
func (o *Options) Validate() error {
	var errs []error
	if o.CheckTimeout <= 0 || o.RequestTimeout <= 0 {
		errs = append(errs, fmt.Errorf("HTTP port: timeouts are %v and %v", o.CheckTimeout, o.RequestTimeout))
	}
	for i, c := range o.Ready {
		if c.Name == "" || c.Func == nil {
			errs = append(errs, fmt.Errorf("HTTP port: readiness check %d (%q) is incomplete", i, c.Name))
		}
	}
	return errors.Join(errs...)
}
