package contexts

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"geminga/pkg/security/certs"
	"geminga/pkg/sys/textfile"
)

// DefaultURL is where make run listens.
const DefaultURL = "http://localhost:8080"

// Context is one way to one cluster.
type Context struct {
	URL        string // of the admin REST; it may list hosts, as in https://a:8443,b:8443
	ServiceURL string // of the binary protocol; empty: ask the admin REST
	Namespace  string // of topics with short names; empty: public/default

	CAFile            string // empty: the system's CAs
	CertFile, KeyFile string
	AnyHostName       bool // the broker's certificate need not name its host
	Insecure          bool // the broker's certificate is not checked at all

	Credentials Credentials
}

// AdminURLs returns one URL for each host.
func (c Context) AdminURLs() ([]string, error) {
	if strings.HasPrefix(c.URL, "pulsar") && strings.Contains(c.URL, "://") && !strings.Contains(c.URL, "@") {
		return nil, fmt.Errorf("%.200q is a service URL; the admin URL looks like %s", c.URL, DefaultURL)
	}
	return splitURL(c.URL, DefaultURL, "http", "https")
}

// ServiceURLs returns one URL for each host, or none if the context leaves them out.
func (c Context) ServiceURLs() ([]string, error) {
	if c.ServiceURL == "" {
		return nil, nil
	}
	// Pulsar's tools also look topics up by HTTP.
	return splitURL(c.ServiceURL, "pulsar://localhost:6650", "pulsar", "pulsar+ssl", "http", "https")
}

func splitURL(text, example string, schemes ...string) (urls []string, err error) {
	if strings.Contains(text, "@") {
		return nil, errors.New("a URL must not contain a user or password: give them with --user and --password-file")
	}
	bad := fmt.Errorf("%.200q is not a URL of the form %s, with %s", text, example, strings.Join(schemes[:2], ":// or ")+"://")
	scheme, hosts, _ := strings.Cut(text, "://")
	scheme = strings.ToLower(scheme)
	for host := range strings.SplitSeq(strings.ReplaceAll(hosts, ";", ","), ",") {
		host = strings.TrimPrefix(strings.TrimSpace(host), scheme+"://")
		u, err := url.Parse(scheme + "://" + host)
		if err != nil || u.Hostname() == "" || strings.Contains(host, "://") || strings.ContainsAny(host, " ?#") ||
			!slices.Contains(schemes, scheme) {
			return nil, bad
		}
		if port := defaultPortTable[scheme]; u.Port() == "" && port != "" {
			u.Host = net.JoinHostPort(u.Hostname(), port)
		}
		urls = append(urls, strings.TrimSuffix(u.String(), "/"))
	}
	return urls, nil
}

var defaultPortTable = map[string]string{"pulsar": "6650", "pulsar+ssl": "6651"}

// Check reports the first fault that shows without reading a file.
func (c Context) Check() error {
	_, adminErr := c.AdminURLs()
	_, serviceErr := c.ServiceURLs()
	switch {
	case adminErr != nil:
		return adminErr
	case serviceErr != nil:
		return serviceErr
	case (c.CertFile == "") != (c.KeyFile == ""):
		return errors.New("a client certificate needs both a certificate file and a key file")
	}
	return nil
}

// TLS reads the files. The result serves any host.
func (c Context) TLS() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: c.Insecure || c.AnyHostName}
	if c.CAFile != "" {
		text, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("the trusted certificates: %w", err)
		}
		cas, err := certs.ParseCertificates(textfile.Clean(text))
		if err != nil {
			return nil, fmt.Errorf("the trusted certificates in %s: %w", c.CAFile, err)
		}
		config.RootCAs = poolOf(cas)
	}
	if c.CertFile != "" {
		cert, certErr := os.ReadFile(c.CertFile)
		key, keyErr := os.ReadFile(c.KeyFile)
		if err := errors.Join(certErr, keyErr); err != nil {
			return nil, fmt.Errorf("the client certificate: %w", err)
		}
		pair, err := tls.X509KeyPair(textfile.Clean(cert), textfile.Clean(key))
		if err != nil {
			return nil, fmt.Errorf("the client certificate in %s and %s: %w", c.CertFile, c.KeyFile, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if c.AnyHostName && !c.Insecure {
		config.VerifyConnection = func(s tls.ConnectionState) error {
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
				Roots: config.RootCAs, Intermediates: poolOf(s.PeerCertificates[1:]),
			})
			return err
		}
	}
	return config, nil
}

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range all {
		pool.AddCert(cert)
	}
	return pool
}
