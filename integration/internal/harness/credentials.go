package harness

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geminga/pkg/security/certs"
)

// Credentials are the files of brokers that authenticate and authorize as the tests of Pulsar's clients expect.
type Credentials struct {
	// Certs is a directory with cacert.pem, and with -cert.pem and -key.pem of "broker" and of "client", whose role is admin.
	Certs     string
	TokenKey  string // for HS256
	Passwords string // with admin, whose password is 123456
}

// NewCredentials writes new ones into dir.
func NewCredentials(dir string) (*Credentials, error) {
	c := &Credentials{dir, filepath.Join(dir, "secret.key"), filepath.Join(dir, "htpasswd")}
	ca, err := certs.NewCA("tests", 0)
	if err = errors.Join(err, os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	for file, r := range map[string]certs.Request{
		"broker": {Name: "broker", Hosts: []string{"localhost"}}, "client": {Name: "admin"},
	} {
		pair, issueErr := ca.Issue(r)
		err = errors.Join(err, issueErr, pair.Write(c.pem(file+"-cert"), c.pem(file+"-key")))
	}
	return c, errors.Join(err, os.WriteFile(c.pem("cacert"), ca.Cert, 0o600),
		os.WriteFile(c.TokenKey, []byte(rand.Text() + rand.Text())[:32], 0o600),
		os.WriteFile(c.Passwords, []byte("admin:$apr1$JpVZ7ut7$3T47gavsoNX1omvypZw2J1\n"), 0o600))
}

func (c *Credentials) pem(name string) string { return filepath.Join(c.Certs, name+".pem") }

// TLSSets are the settings of a broker's certificate.
func (c *Credentials) TLSSets() []string {
	return []string{
		"tlsCertificateFilePath=" + c.pem("broker-cert"), "tlsKeyFilePath=" + c.pem("broker-key"),
		"tlsTrustCertsFilePath=" + c.pem("cacert"),
	}
}

// configure gives the first broker Pulsar's usual TLS ports, and the others free ones.
func (c *Credentials) configure(brokers []*Proc) (err error) {
	const provider = "org.apache.pulsar.broker.authentication.AuthenticationProvider"
	addrs := []string{":6651", ":8443"}
	for _, p := range brokers {
		if !slices.Contains(p.Args, "anonymousUserRole=") {
			p.Args = withSets(p.Args, []string{"anonymousUserRole=anonymous"})
		}
		p.Args = withSets(p.Args, append(c.TLSSets(),
			"brokerServicePortTls="+port(addrs[0]), "webServicePortTls="+port(addrs[1]),
			"authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
			"authenticationProviders="+provider+"Tls,"+provider+"Token,"+provider+"Basic",
			"tokenSecretKey=file://"+c.TokenKey, "basicAuthConf="+c.Passwords,
			"brokerClientTlsEnabled=true", "brokerClientTrustCertsFilePath="+c.pem("cacert"),
			"brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationTls",
			"brokerClientAuthenticationParameters=tlsCertFile:"+c.pem("client-cert")+",tlsKeyFile:"+c.pem("client-key")))
		if addrs, err = freeAddrs(2); err != nil {
			return err
		}
	}
	return nil
}

// grant opens the tenant public to anonymous, and private/auth to token-principal.
func (c *Credentials) grant(ctx context.Context) error {
	admin, err := certs.Open(certs.Options{CertFile: c.pem("client-cert"), KeyFile: c.pem("client-key"), TrustFile: c.pem("cacert")})
	if err != nil {
		return err
	}
	defer admin.Close()
	client := http.Client{Transport: &http.Transport{DialTLSContext: admin.Dialer(nil)}}
	defer client.CloseIdleConnections()
	for _, call := range []struct{ method, path, body string }{
		{"POST", "tenants/public", `{"adminRoles":["anonymous"],"allowedClusters":["standalone"]}`},
		{"POST", "namespaces/public/default/permissions/anonymous", `["produce","consume"]`},
		{"PUT", "tenants/private", `{"allowedClusters":["standalone"]}`},
		{"PUT", "namespaces/private/auth", ""},
		{"POST", "namespaces/private/auth/permissions/token-principal", `["produce","consume"]`},
	} {
		req, err := http.NewRequestWithContext(ctx, call.method, "https://localhost:8443/admin/v2/"+call.path,
			strings.NewReader(call.body))
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		reason, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode/100 != 2 {
			return fmt.Errorf("%s %s: %s: %s", call.method, call.path, resp.Status, reason)
		}
	}
	return nil
}

// TLSPort is a free port for the binary protocol with TLS, with the settings of a broker and of its clients.
type TLSPort struct {
	Addr   string
	Sets   []string
	Client *tls.Config
}

// NewTLSPort writes its certificate into dir.
func NewTLSPort(dir string) (*TLSPort, error) {
	c, err := NewCredentials(dir)
	if err != nil {
		return nil, err
	}
	trust, err := certs.Open(certs.Options{TrustFile: c.pem("cacert")})
	if err != nil {
		return nil, err
	}
	defer trust.Close()
	addr, err := FreeAddr()
	return &TLSPort{addr, append(c.TLSSets(), "brokerServicePortTls="+port(addr)), trust.Client(nil, "localhost")}, err
}
