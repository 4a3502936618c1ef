package certs

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"time"
)

const year = 365 * 24 * time.Hour

// CA is a certificate authority. Its Cert is what goes into a trust file.
type CA struct {
	Pair
	signer tls.Certificate
}

// Request describes a certificate to issue.
type Request struct {
	// Name is the common name, which Pulsar takes as a client's role.
	Name string
	// Unit is the organizational unit, if any.
	Unit string
	// Hosts are DNS names and IP addresses. With them the certificate is for a server as well as a client.
	Hosts []string
	// ValidFor is a year by default, and ends with the CA's validity at the latest.
	ValidFor time.Duration
}

// NewCA makes a self-signed CA with a P-256 key. If validFor is 0, it lasts ten years.
func NewCA(name string, validFor time.Duration) (*CA, error) {
	pair, err := sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(cmp.Or(validFor, 10*year)),
		IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil)
	if err != nil {
		return nil, err
	}
	signer, err := pair.TLS()
	return &CA{pair, signer}, err
}

// LoadCA reads the files that Write made.
func LoadCA(certFile, keyFile string) (*CA, error) {
	cert, certErr := readFile(certFile)
	key, keyErr := readFile(keyFile)
	err := errors.Join(certErr, keyErr)
	if err != nil {
		return nil, err
	}
	ca := &CA{Pair: Pair{cert, key}}
	ca.signer, err = ca.TLS()
	if err != nil {
		return nil, fmt.Errorf("CA %s with key %s: %w", certFile, keyFile, err)
	}
	if !ca.signer.Leaf.IsCA {
		return nil, fmt.Errorf("%s is not the certificate of a CA", certFile)
	}
	return ca, nil
}

// Pool returns a pool that trusts only this CA.
func (ca *CA) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(ca.signer.Leaf)
	return pool
}

// Issue makes a P-256 key, in the PKCS #8 form that Java needs, and a certificate for it.
func (ca *CA) Issue(r Request) (Pair, error) {
	left := time.Until(ca.signer.Leaf.NotAfter)
	if left <= 0 {
		return Pair{}, fmt.Errorf("the CA expired on %s", ca.signer.Leaf.NotAfter.Format(time.DateOnly))
	}
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: r.Name}, NotAfter: time.Now().Add(min(cmp.Or(r.ValidFor, year), left)),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if r.Unit != "" {
		c.Subject.OrganizationalUnit = []string{r.Unit}
	}
	if len(r.Hosts) > 0 {
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range r.Hosts {
		switch ip := net.ParseIP(host); {
		case ip != nil:
			c.IPAddresses = append(c.IPAddresses, ip)
		case isDNSName(host):
			c.DNSNames = append(c.DNSNames, host)
		default:
			return Pair{}, fmt.Errorf("%q is neither a host name nor an IP address", host)
		}
	}
	return sign(c, &ca.signer)
}

// IssueFiles writes NAME.pem, NAME.key and the CA's certificate, ca.pem, into dir, and returns options that name them.
func (ca *CA) IssueFiles(dir string, r Request) (Options, error) {
	if r.Name != filepath.Base(r.Name) || strings.EqualFold(r.Name, "ca") {
		return Options{}, fmt.Errorf("%q cannot be the name of a certificate's file", r.Name)
	}
	pair, err := ca.Issue(r)
	if err != nil {
		return Options{}, err
	}
	o := Options{
		Name: r.Name, CertFile: filepath.Join(dir, r.Name+".pem"), KeyFile: filepath.Join(dir, r.Name+".key"),
		TrustFile: filepath.Join(dir, "ca.pem"),
	}
	return o, errors.Join(pair.Write(o.CertFile, o.KeyFile), WriteFile(o.TrustFile, ca.Cert, 0o644))
}

func isDNSName(host string) bool {
	for label := range strings.SplitSeq(strings.TrimPrefix(strings.ToLower(host), "*."), ".") {
		if label == "" || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return true
}

// sign makes a key and a certificate for it, which is self-signed if issuer is nil.
func sign(c *x509.Certificate, issuer *tls.Certificate) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	issuer = cmp.Or(issuer, &tls.Certificate{Leaf: c, PrivateKey: key})
	c.BasicConstraintsValid = true
	c.NotBefore = time.Now().Add(-time.Hour) // other machines' clocks may be behind
	der, err := x509.CreateCertificate(rand.Reader, c, issuer.Leaf, key.Public(), issuer.PrivateKey)
	if err != nil {
		return Pair{}, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	return Pair{
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	}, err
}
