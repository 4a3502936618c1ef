package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/sys/network"
)

// Options names the files of a Source. All are PEM, unless they have a Decoder.
type Options struct {
	// Name says in logs and metrics what the files are for, such as "broker" or "cluster".
	Name string
	// CertFile holds the certificate and then its intermediates. A client may have neither it nor KeyFile.
	CertFile, KeyFile string
	// TrustFile holds one or more CAs. Without it a client trusts the system's CAs, and a server trusts no client.
	TrustFile               string
	DecodePair, DecodeTrust Decoder
	// Network is what Dialer connects on; nil: the operating system's.
	Network network.Network
	// Refresh is the time between two reads. The default is a second.
	Refresh       time.Duration
	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
}

// A Decoder converts the content of a file to PEM.
type Decoder func([]byte) ([]byte, error)

// Source holds the last usable content of the files. It is safe for concurrent use.
type Source struct {
	opts  Options
	pair  watched[tls.Certificate]
	trust watched[bundle]
	close func()
}

type bundle struct {
	pool *x509.CertPool
	cas  []*x509.Certificate
}

// watched is a value parsed from files that change together.
type watched[T any] struct {
	paths  []string
	decode Decoder
	parse  func(pems [][]byte) (*T, error)
	value  atomic.Pointer[T]
	stale  atomic.Bool

	// These belong to the goroutine that reads.
	contents [][]byte
	failure  string
}

// Open reads the files, and fails if one cannot be used.
func Open(o Options) (*Source, error) {
	if (o.CertFile == "") != (o.KeyFile == "") {
		return nil, errors.New("a certificate file and a key file must be given together")
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler)).With("use", o.Name)
	if o.Refresh <= 0 {
		o.Refresh = time.Second
	}
	s := &Source{opts: o}
	if o.CertFile != "" {
		s.pair = watched[tls.Certificate]{
			paths: slices.Compact([]string{o.CertFile, o.KeyFile}), decode: o.DecodePair, parse: s.parsePair,
		}
	}
	if o.TrustFile != "" {
		s.trust = watched[bundle]{paths: []string{o.TrustFile}, decode: o.DecodeTrust, parse: s.parseTrust}
	}
	_, pairErr := s.pair.read()
	_, trustErr := s.trust.read()
	if err := errors.Join(pairErr, trustErr); err != nil {
		return nil, err
	}
	registration, err := s.observe()
	if err != nil {
		return nil, err
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { s.follow(stop) })
	s.close = sync.OnceFunc(func() {
		close(stop)
		wg.Wait()
		_ = registration.Unregister()
	})
	return s, nil
}

// Close stops reading the files. Configurations go on working. A nil Source may be closed.
func (s *Source) Close() {
	if s != nil {
		s.close()
	}
}

// Certificate returns the certificate in use, with its Leaf, or nil.
func (s *Source) Certificate() *tls.Certificate { return s.pair.value.Load() }

func (s *Source) follow(stop <-chan struct{}) {
	ticker := time.NewTicker(s.opts.Refresh)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
			s.trust.refresh(s.opts.Logger)
			s.pair.refresh(s.opts.Logger)
		}
	}
}

func (w *watched[T]) refresh(log *slog.Logger) {
	changed, err := w.read()
	w.stale.Store(err != nil)
	if err != nil {
		if err.Error() != w.failure {
			log.Warn("cannot reload TLS certificates; the previous ones stay in use", "error", err)
		}
		w.failure = err.Error()
		return
	}
	w.failure = ""
	if changed {
		log.Info("reloaded TLS certificates", "file", w.paths[0])
	}
}

func (w *watched[T]) read() (changed bool, err error) {
	contents := make([][]byte, len(w.paths))
	for i, path := range w.paths {
		contents[i], err = readFile(path)
		if err != nil {
			return false, err
		}
	}
	if slices.EqualFunc(contents, w.contents, bytes.Equal) {
		return false, nil
	}
	pems := slices.Clone(contents)
	for i := 0; w.decode != nil && i < len(pems); i++ {
		pems[i], err = w.decode(contents[i])
		if err != nil {
			return false, fmt.Errorf("%s: %w", w.paths[i], err)
		}
	}
	value, err := w.parse(pems)
	if err != nil {
		return false, err
	}
	w.contents = contents
	w.value.Store(value)
	return true, nil
}

func (s *Source) parsePair(pems [][]byte) (*tls.Certificate, error) {
	pair, err := Pair{pems[0], pems[len(pems)-1]}.TLS()
	if err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", s.opts.CertFile, s.opts.KeyFile, err)
	}
	if now, leaf := time.Now(), pair.Leaf; now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		s.opts.Logger.Warn("the TLS certificate is not valid now", "file", s.opts.CertFile, "from", leaf.NotBefore,
			"until", leaf.NotAfter)
	}
	return &pair, nil
}

func (s *Source) parseTrust(pems [][]byte) (*bundle, error) {
	cas, err := ParseCertificates(pems[0])
	if err != nil {
		return nil, fmt.Errorf("trusted CAs %s: %w", s.opts.TrustFile, err)
	}
	b := &bundle{x509.NewCertPool(), cas}
	for _, ca := range cas {
		b.pool.AddCert(ca)
	}
	return b, nil
}
