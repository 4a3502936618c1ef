package clusterca

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"geminga/pkg/security/certs"
)

// Node is a holder of a certificate. Only bookies need hosts.
type Node struct {
	Name  string
	Hosts []string
	Cert  *x509.Certificate // set by Nodes
}

var namePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// ParseNodes reads arguments of the form NAME or NAME=HOST,HOST.
func ParseNodes(args []string) ([]Node, error) {
	var nodes []Node
	for _, arg := range args {
		name, hosts, hasHosts := strings.Cut(arg, "=")
		if !namePattern.MatchString(name) || strings.EqualFold(name, caDir) {
			return nil, fmt.Errorf("%q cannot name a node: use up to 64 letters, digits, '.', '_' and '-', but not %q; flags go first",
				name, caDir)
		}
		n := Node{Name: name}
		if hasHosts {
			n.Hosts = strings.Split(hosts, ",")
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// Nodes returns those that have a certificate.
func (a *Authority) Nodes() ([]Node, error) {
	entries, err := os.ReadDir(a.dir)
	var nodes []Node
	for _, e := range entries {
		if _, statErr := os.Stat(filepath.Join(a.dir, e.Name(), CertFile)); !namePattern.MatchString(e.Name()) ||
			statErr != nil && !errors.Is(statErr, os.ErrPermission) {
			continue
		}
		n, readErr := a.read(e.Name())
		nodes, err = append(nodes, n), errors.Join(err, readErr)
	}
	return nodes, err
}

func (a *Authority) read(name string) (Node, error) {
	path := filepath.Join(a.dir, name, CertFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return Node{}, err
	}
	chain, err := certs.ParseCertificates(text)
	if err != nil {
		return Node{}, fmt.Errorf("%s: %w", path, err)
	}
	n := Node{name, slices.Clone(chain[0].DNSNames), chain[0]}
	for _, ip := range n.Cert.IPAddresses {
		n.Hosts = append(n.Hosts, ip.String())
	}
	return n, nil
}

// Add gives a node its directory. One that exists is left as it is.
func (a *Authority) Add(n Node) error {
	has, err := a.read(n.Name)
	if errors.Is(err, os.ErrNotExist) {
		return createDir(filepath.Join(a.dir, n.Name), func(dir string) error {
			return errors.Join(a.issue(dir, n), a.writeShared(dir))
		})
	}
	if err != nil {
		return err
	}
	for _, host := range n.Hosts {
		if !slices.Contains(has.Hosts, host) && has.Cert.VerifyHostname(host) != nil {
			return fmt.Errorf("%s has a certificate already, which is not for %q: bookied certs renew replaces it", n.Name, host)
		}
	}
	return nil
}

// Renew replaces the certificate and the key of a node. Unless hosts are given, it keeps its own.
func (a *Authority) Renew(n Node) error {
	has, err := a.read(n.Name)
	if err != nil {
		return err
	}
	if n.Hosts == nil {
		n.Hosts = has.Hosts
	}
	return a.issue(filepath.Join(a.dir, n.Name), n)
}

func (a *Authority) issue(dir string, n Node) error {
	pair, err := a.signer.Issue(certs.Request{Name: n.Name, Hosts: n.Hosts, ValidFor: a.ValidFor})
	if err != nil {
		return fmt.Errorf("%s: %w", n.Name, err)
	}
	return pair.Write(filepath.Join(dir, CertFile), filepath.Join(dir, KeyFile))
}

func (a *Authority) writeShared(dir string) error {
	return errors.Join(certs.WriteFile(filepath.Join(dir, TrustFile), a.trust, 0o644),
		certs.WriteFile(filepath.Join(dir, KeyringFile), a.keys, 0o600))
}
