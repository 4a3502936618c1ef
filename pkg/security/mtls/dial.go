package mtls

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"geminga/pkg/sys/network"
	"geminga/pkg/sys/rawconn"
)

var (
	errPeerIsPlain = errors.New("it does not use TLS, and this process does")
	errPeerWantsIt = errors.New("it requires TLS, and this process dials without: see clusterSecretsDirectory")
)

// Dialer returns the function that connects to bookies, or nil if plain TCP does.
func (e *Endpoint) Dialer() func(ctx context.Context, address string) (net.Conn, error) {
	return e.DialerOn(nil)
}

// DialerOn is Dialer for a network, which may be nil.
func (e *Endpoint) DialerOn(n network.Network) func(ctx context.Context, address string) (net.Conn, error) {
	if n == nil && e.dialsPlain() {
		return nil
	}
	return func(ctx context.Context, address string) (net.Conn, error) { return e.dial(ctx, n, address) }
}

func (e *Endpoint) dialsPlain() bool { return e == nil || e.opts.DialPlain }

func (e *Endpoint) dial(ctx context.Context, n network.Network, address string) (net.Conn, error) {
	raw, err := network.Dial(ctx, n, address)
	if err != nil || e.dialsPlain() {
		return raw, err
	}
	secured := tls.Client(rawconn.Wrap(raw), e.source.Client(baseConfig(), address))
	if err = secured.HandshakeContext(ctx); err == nil {
		return e.track(secured, hostOf(address)), nil
	}
	_ = raw.Close()
	if errors.As(err, new(tls.RecordHeaderError)) {
		err = errPeerIsPlain
	}
	if !isNetworkError(err) {
		e.warn("no TLS connection to a bookie", address, err)
	}
	return nil, err
}

// Diagnose connects to bookies and returns what is wrong with TLS, if anything. Call it after a failure, because
// gRPC's errors hide the cause. A bookie that is down is no error here.
func (e *Endpoint) Diagnose(ctx context.Context, addresses []string) error {
	return e.DiagnoseOn(ctx, nil, addresses)
}

// DiagnoseOn is Diagnose for a network, which may be nil.
func (e *Endpoint) DiagnoseOn(ctx context.Context, n network.Network, addresses []string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	errs := make([]error, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() {
			if err := e.greet(ctx, n, address); err != nil && !isNetworkError(err) {
				errs[i] = fmt.Errorf("bookie %s: %w", address, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// greet begins HTTP/2, and looks at the first byte of the answer.
func (e *Endpoint) greet(ctx context.Context, n network.Network, address string) error {
	c, err := e.dial(ctx, n, address)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_, _ = io.WriteString(c, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n") // if it fails, the answer says why
	var first [1]byte
	_, err = io.ReadFull(c, first[:])
	switch {
	case isAlert(err):
		return fmt.Errorf("it refuses the certificate of this process: %w", err)
	case first[0] == refusal[0]:
		return errPeerWantsIt
	}
	return err
}

// isAlert reports whether the peer ended the connection with a TLS alert, for which crypto/tls exports no type.
func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// isNetworkError reports whether a connection would have failed without TLS too.
func isNetworkError(err error) bool {
	return errors.As(err, new(net.Error)) && !isAlert(err) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.Canceled)
}
