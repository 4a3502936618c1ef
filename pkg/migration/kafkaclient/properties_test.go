package kafkaclient

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"software.sslmate.com/src/go-pkcs12"

	"geminga/pkg/security/certs"
)

func configOf(lines ...string) (Config, error) {
	p := Properties{"bootstrap.servers": "SSL://a:9092, b:9092"}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		p[name] = value
	}
	return p.Config()
}

func saved(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLogins(t *testing.T) {
	for want, lines := range map[string][]string{
		"\x00ann\x00a\"; b=c": {"sasl.mechanism=PLAIN", `sasl.jaas.config=x.Module required username = 'ann' password="a\"; b=c";`},
		"\x00bob\x00secret":   {"sasl.mechanisms=plain", "sasl.username=bob", "sasl.password=secret"},
		"n=ann,":              {"sasl.mechanism=SCRAM-SHA-512", "sasl.jaas.config=x.Module required username=ann password=b;"},
		"auth=Bearer abc\x01": {"sasl.mechanism=OAUTHBEARER",
			"sasl.oauthbearer.token.endpoint.url=file://" + saved(t, []byte("abc\r\n"))},
	} {
		c, err := configOf(append(lines, "security.protocol=sasl_plaintext")...)
		if err != nil || strings.Join(c.Brokers, " ") != "a:9092 b:9092" {
			t.Fatal(c.Brokers, err)
		}
		if _, first, err := c.SASL.Authenticate(t.Context(), "a"); !strings.Contains(string(first), want) {
			t.Errorf("%q sends %q: %v", lines, first, err)
		}
	}
}

func TestCertificatesInAllForms(t *testing.T) {
	ca, _ := certs.NewCA("ca", 0)
	pair, _ := ca.Issue(certs.Request{Name: "broker", Hosts: []string{"elsewhere"}})
	own, _ := pair.TLS()
	trusted, _ := certs.ParseCertificates(ca.Cert)
	keys, _ := pkcs12.Modern.Encode(own.PrivateKey, own.Leaf, nil, "secret")
	trust, _ := pkcs12.Modern.EncodeTrustStore(trusted, "public")
	other, _ := certs.NewCA("other", 0)
	stranger, _ := certs.ParseCertificates(other.Cert)
	inline := func(text []byte) string { return strings.ReplaceAll(string(text), "\n", " ") }
	for form, lines := range map[string][]string{
		"stores": {"ssl.truststore.location=" + saved(t, trust), "ssl.truststore.password=public",
			"ssl.keystore.location=" + saved(t, keys), "ssl.keystore.password=secret"},
		"inline": {"ssl.truststore.certificates=" + inline(ca.Cert), "ssl.keystore.key=" + inline(pair.Key),
			"ssl.keystore.certificate.chain=" + inline(pair.Cert)},
		"librdkafka": {"ssl.ca.location=" + saved(t, ca.Cert), "ssl.key.location=" + saved(t, pair.Key),
			"ssl.certificate.location=" + saved(t, pair.Cert)},
	} {
		c, err := configOf(append(lines, "security.protocol=SSL", "ssl.endpoint.identification.algorithm=")...)
		if err != nil {
			t.Fatal(form, err)
		}
		check := func(chain ...*x509.Certificate) error {
			return c.TLS.VerifyConnection(tls.ConnectionState{PeerCertificates: chain})
		}
		if !c.TLS.Certificates[0].Leaf.Equal(own.Leaf) || check(own.Leaf) != nil || check(stranger...) == nil {
			t.Errorf("%s: the certificate is another, or the wrong ones are trusted", form)
		}
	}
}

func TestFaultsAreNamed(t *testing.T) {
	for want, lines := range map[string][]string{
		"bootstrap.servers is missing": {"bootstrap.servers="},
		"security.protocol":            {"security.protocol=TLS"},
		"GSSAPI":                       {"security.protocol=SASL_SSL"},
		"password=":                    {"security.protocol=SASL_SSL", "sasl.mechanism=PLAIN"},
		"with its password":            {"security.protocol=SSL", "ssl.truststore.location=" + saved(t, nil)},
		"http://":                      {"schema.registry.url=registry:8081"},
	} {
		if _, err := configOf(lines...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", lines, err)
		}
	}
}
