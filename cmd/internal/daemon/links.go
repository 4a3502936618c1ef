package daemon

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"go.opentelemetry.io/otel/metric"

	"geminga/cmd/internal/clusterca"
	"geminga/cmd/internal/settings"
	"geminga/pkg/security/certs"
	"geminga/pkg/security/mtls"
	"geminga/pkg/sys/cluster"
)

// The values of clusterSecurityPhase, in the order in which an open cluster takes them.
const (
	phaseAccept  = "accept"
	phaseSend    = "send"
	phaseRequire = "require"
)

// LinkNames are the settings that Pulsar's broker and BookKeeper name differently.
type LinkNames struct{ Cert, Key, Trust, Refresh, Required string }

// Links holds the settings that secure the links between the daemons.
type Links struct {
	names                          LinkNames
	dir, cert, key, trust, keyring string
	phase                          string
	required                       bool
	refresh                        time.Duration
}

// Register adds the settings to a set.
func (l *Links) Register(s *settings.Set, names LinkNames) {
	l.names = names
	s.String(&l.dir, "clusterSecretsDirectory", "", "directory with tls.crt, tls.key, ca.crt and gossip.keys, as bookied certs "+
		"makes it: the default of the next four settings")
	s.String(&l.cert, names.Cert, "", "PEM certificate for mutual TLS with bookies")
	s.String(&l.key, names.Key, "", "PEM key of that certificate")
	s.String(&l.trust, names.Trust, "",
		"PEM file of the cluster's CAs; whoever has a certificate of theirs can read and change all data")
	s.String(&l.keyring, "gossipKeyringFile", "",
		"file of keys in base64, one a line, read again every second; the first encrypts the gossip, all decrypt it")
	s.DurationOrNone(&l.refresh, names.Refresh, 1, time.Second,
		"time between two reads of the PEM files for bookies; 0: the default")
	s.Bool(&l.required, names.Required, false, "refuse to start without those PEM files; with them, TLS is always mutual")
	s.Func("clusterSecurityPhase", phaseRequire,
		"to secure a running cluster, restart all daemons with accept, then with send, then with require; only that protects",
		func(v string) error {
			l.phase = v
			if v != phaseAccept && v != phaseSend && v != phaseRequire {
				return fmt.Errorf("%q is none of accept, send, require", v)
			}
			return nil
		})
}

func (l *Links) path(given, file string) string {
	if l.dir == "" {
		return given
	}
	return cmp.Or(given, filepath.Join(l.dir, file))
}

// TLS reports whether any setting asks for it.
func (l *Links) TLS() bool { return l.required || l.dir+l.cert+l.key+l.trust != "" }

// TrustFile is the path of the cluster's CAs.
func (l *Links) TrustFile() string { return l.path(l.trust, clusterca.TrustFile) }

// Keyring returns the options of gossip.
func (l *Links) Keyring() cluster.Keyring {
	return cluster.Keyring{
		File: l.path(l.keyring, clusterca.KeyringFile), AcceptFormer: l.phase != phaseRequire, SendFormer: l.phase == phaseAccept,
	}
}

// Check refuses an incomplete set of files. It reads none.
func (l *Links) Check() error {
	if l.TLS() && l.dir == "" && (l.cert == "" || l.key == "" || l.trust == "") {
		return fmt.Errorf("%w: TLS with bookies needs the PEM files %s, %s and %s, or clusterSecretsDirectory",
			settings.ErrBadSetting, l.names.Cert, l.names.Key, l.names.Trust)
	}
	return nil
}

// CheckGossip reads the keyring, and warns of what is left open. secretKey is the value of gossipSecretKey.
func (l *Links) CheckGossip(log *slog.Logger, secretKey string) error {
	if l.phase != phaseRequire {
		log.Warn("the cluster is open until clusterSecurityPhase is require on all daemons", "clusterSecurityPhase", l.phase)
	}
	switch file := l.Keyring().File; {
	case file != "" && secretKey != "" && l.phase == phaseRequire:
		return fmt.Errorf("%w: gossipSecretKey and the keyring %s go together only while clusterSecurityPhase is accept or send",
			settings.ErrBadSetting, file)
	case file != "":
		if _, err := cluster.ReadKeyring(file); err != nil {
			return fmt.Errorf("gossipKeyringFile: %w", err)
		}
	case secretKey == "" && l.TLS():
		log.Warn("the bookies use TLS, but anybody who reaches gossipPort can pose as a broker: set gossipKeyringFile")
	}
	return nil
}

// Open reads the certificates. Without TLS it returns nil, which is a valid endpoint.
func (l *Links) Open(log *slog.Logger, meters metric.MeterProvider) (*mtls.Endpoint, error) {
	if err := l.Check(); err != nil || !l.TLS() {
		return nil, err
	}
	files := certs.Options{
		Name: "cluster", CertFile: l.path(l.cert, clusterca.CertFile), KeyFile: l.path(l.key, clusterca.KeyFile),
		TrustFile: l.TrustFile(),
		Refresh:   l.refresh, Logger: log, MeterProvider: meters,
	}
	e, err := mtls.Open(mtls.Options{Options: files, AcceptPlain: l.phase != phaseRequire, DialPlain: l.phase == phaseAccept})
	if err != nil {
		return nil, fmt.Errorf("TLS with bookies: %w", err)
	}
	return e, nil
}
