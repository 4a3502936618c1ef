package kafkaclient

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"

	"geminga/pkg/security/certs"
	"geminga/pkg/sys/textfile"
)

// Config says where a cluster is, and who asks it.
type Config struct {
	Brokers []string
	TLS     *tls.Config
	SASL    sasl.Mechanism

	RegistryURL           string // empty: there is no schema registry
	RegistryTLS           *tls.Config
	RegistryAuthorization string
}

// Properties are those of a client.properties, with the names of Kafka's Java client or of librdkafka.
type Properties map[string]string

// Config reads the files that the properties name. Those that only tune producers and consumers are ignored.
func (p Properties) Config() (c Config, err error) {
	for address := range strings.SplitSeq(p["bootstrap.servers"], ",") {
		address = strings.TrimSpace(address[strings.LastIndex(address, "/")+1:]) // some have a protocol in front
		if address != "" {
			c.Brokers = append(c.Brokers, address)
		}
	}
	protocol := strings.ToUpper(cmp.Or(p["security.protocol"], "PLAINTEXT"))
	switch {
	case len(c.Brokers) == 0:
		return c, errors.New("bootstrap.servers is missing: add a line such as bootstrap.servers=kafka:9092")
	case p["config.providers"] != "":
		return c, errors.New("config.providers is not supported: write the values into the file")
	case !slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, protocol):
		return c, fmt.Errorf("security.protocol is %.40q, and must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
	}
	if strings.HasSuffix(protocol, "SSL") {
		c.TLS, err = p.tls("ssl.")
	}
	if err == nil && strings.HasPrefix(protocol, "SASL") {
		c.SASL, err = p.sasl()
	}
	if err == nil {
		err = p.registry(&c)
	}
	return c, err
}

func (p Properties) registry(c *Config) (err error) {
	const prefix = "schema.registry."
	first, _, _ := strings.Cut(p[prefix+"url"], ",")
	c.RegistryURL = strings.TrimSuffix(strings.TrimSpace(first), "/")
	if c.RegistryURL == "" {
		return nil
	}
	if !strings.HasPrefix(c.RegistryURL, "http://") && !strings.HasPrefix(c.RegistryURL, "https://") {
		return errors.New("the URL of a schema registry begins with http:// or https://")
	}
	either := func(name string) string { return cmp.Or(p[prefix+name], p[name]) }
	user := either("basic.auth.user.info")
	if strings.EqualFold(either("basic.auth.credentials.source"), "SASL_INHERIT") {
		name, password := p.user()
		user = name + ":" + password
	}
	if token := either("bearer.auth.token"); token != "" {
		c.RegistryAuthorization = "Bearer " + token
	} else if user != "" {
		c.RegistryAuthorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(user))
	}
	c.RegistryTLS, err = p.tls(prefix + "ssl.")
	return err
}

func (p Properties) tls(prefix string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	trusted, err := p.pem(prefix, []string{"truststore.certificates", "ca.pem"}, []string{"truststore.location", "ca.location"},
		func(store []byte) ([]byte, error) {
			return certs.TruststoreCertificates(store, p[prefix+"truststore.password"])
		})
	if err == nil && trusted != nil {
		var cas []*x509.Certificate
		cas, err = certs.ParseCertificates(trusted)
		config.RootCAs = poolOf(cas)
	}
	if err != nil {
		return nil, fmt.Errorf("the trusted certificates (%struststore.*): %w", prefix, err)
	}
	password := p[prefix+"keystore.password"]
	own, err := p.pem(prefix, []string{"keystore.key", "keystore.certificate.chain", "key.pem", "certificate.pem"},
		[]string{"keystore.location", "key.location", "certificate.location"}, func(store []byte) ([]byte, error) {
			return certs.KeystorePair(store, password, cmp.Or(p[prefix+"key.password"], password))
		})
	if err == nil && own != nil {
		config.Certificates = make([]tls.Certificate, 1)
		config.Certificates[0], err = certs.Pair{Cert: own, Key: own}.TLS()
	}
	if err != nil {
		return nil, fmt.Errorf("the client's certificate (%skeystore.*): %w", prefix, err)
	}
	if check, set := p[prefix+"endpoint.identification.algorithm"]; set && (check == "" || strings.EqualFold(check, "none")) {
		config.InsecureSkipVerify = true
		config.VerifyConnection = func(s tls.ConnectionState) error {
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
				Roots: config.RootCAs, Intermediates: poolOf(s.PeerCertificates[1:]),
			})
			return err
		}
	}
	return config, nil
}

// pem joins what some properties hold and what the files of others do. It returns nil if none is set.
func (p Properties) pem(prefix string, inline, files []string, decode func(store []byte) ([]byte, error)) (all []byte, _ error) {
	border := regexp.MustCompile(`\s*(-----[A-Z ]+-----)\s*`) // a property's lines are joined
	for _, name := range inline {
		all = append(all, border.ReplaceAllString(p[prefix+name], "\n$1\n")...)
	}
	for _, name := range files {
		if p[prefix+name] == "" {
			continue
		}
		data, err := os.ReadFile(p[prefix+name])
		if err != nil {
			return nil, err
		}
		text := textfile.Clean(bytes.Clone(data))
		if !bytes.Contains(text, []byte("-----BEGIN ")) {
			text, err = decode(data)
		}
		if err != nil {
			return nil, fmt.Errorf("%s cannot be read as PEM, or as JKS or PKCS12 with its password: %w", p[prefix+name], err)
		}
		all = append(append(all, text...), '\n')
	}
	return all, nil
}

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range all {
		pool.AddCert(cert)
	}
	return pool
}
