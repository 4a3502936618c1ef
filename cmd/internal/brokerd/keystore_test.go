package brokerd

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"geminga/cmd/internal/brokerconf"
	"geminga/pkg/security/certs"
)

func TestKeyStores(t *testing.T) {
	dir := t.TempDir()
	write := func(data []byte, err error) string {
		path := filepath.Join(t.TempDir(), "store")
		if err != nil || os.WriteFile(path, data, 0o600) != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, flag := range []string{"--hosts=localhost", "--roles=app"} { // the second run keeps the CA
		if err := certsCommand(t.Context(), []string{"--dir", dir, flag}); err != nil {
			t.Fatal(err)
		}
	}
	read := func(name string) []byte {
		data, _ := os.ReadFile(filepath.Join(dir, name))
		return data
	}
	pair, _ := certs.Pair{Cert: read("broker.pem"), Key: read("broker.key")}.TLS()
	cas, _ := certs.ParseCertificates(read("ca.pem"))
	key, _ := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	store, out := keystore.New(), &bytes.Buffer{}
	store.SetPrivateKeyEntry("k", keystore.PrivateKeyEntry{
		PrivateKey: key, CertificateChain: []keystore.Certificate{{Type: "X.509", Content: pair.Leaf.Raw}},
	}, []byte("secret"))
	store.SetTrustedCertificateEntry("ca", keystore.TrustedCertificateEntry{
		Certificate: keystore.Certificate{Type: "X.509", Content: cas[0].Raw},
	})
	err := store.Store(out, []byte("secret"))
	jks := write(out.Bytes(), err)
	for _, paths := range [][2]string{
		{jks, jks},
		{write(pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, cas, "secret")), write(pkcs12.Modern.EncodeTrustStore(cas, "secret"))},
	} {
		for extra, want := range map[string]string{
			"": "<nil>", "tlsKeyStorePassword=other": "with tlsKeyStorePassword", "tlsTrustStoreType=BKS": "keytool",
		} {
			conf := fmt.Sprintf("tlsEnabledWithKeyStore=true\ntlsKeyStore=%s\ntlsTrustStore=%s\n"+
				"tlsKeyStorePassword=secret\ntlsTrustStorePassword=secret\n%s", paths[0], paths[1], extra)
			c, _, _, _, _ := brokerconf.Parse("test", []string{"--conf", write([]byte(conf), nil)})
			s, err := certs.Open(c.TLS.Server.Options())
			s.Close()
			if err == nil {
				_, err = s.VerifyServer([]*x509.Certificate{s.Certificate().Leaf}, "localhost")
			}
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: %v, want %s", extra, err, want)
			}
		}
	}
}
