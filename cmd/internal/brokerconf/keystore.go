package brokerconf

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"geminga/cmd/internal/settings"
)

// keyStore is a file of Java's keytool, which is converted to PEM as it is read.
type keyStore struct{ setting, kind, path, password string }

func (k *keyStore) register(s *settings.Set, name, holds string) {
	k.setting = name
	s.String(&k.path, name, "", "Java key store with "+holds)
	s.String(&k.kind, name+"Type", "JKS", "JKS or PKCS12; as in Java, either reads both")
	s.String(&k.password, name+"Password", "", "password of "+name).Secret()
}

func (k *keyStore) decodePair(data []byte) ([]byte, error) {
	return k.decode(data, jksPair, pkcs12Pair)
}

func (k *keyStore) decodeTrust(data []byte) ([]byte, error) {
	return k.decode(data, jksTrust, pkcs12Trust)
}

func (k *keyStore) decode(data []byte, jks, p12 func(data []byte, password string) ([]byte, error)) ([]byte, error) {
	if !slices.Contains([]string{"JKS", "PKCS12"}, strings.ToUpper(k.kind)) {
		return nil, fmt.Errorf("%sType is %q: convert the store with keytool -importkeystore -deststoretype PKCS12", k.setting, k.kind)
	}
	read := p12
	if bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}) {
		read = jks
	}
	text, err := read(data, k.password)
	if err != nil {
		return nil, fmt.Errorf("cannot read %[1]s as JKS or PKCS12 with %[1]sPassword: %[2]w", k.setting, err)
	}
	return text, nil
}

func appendPEM(text []byte, kind string, der []byte) []byte {
	return append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
}

func pkcs12Pair(data []byte, password string) ([]byte, error) {
	key, leaf, others, err := pkcs12.DecodeChain(data, password)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	text := appendPEM(nil, "PRIVATE KEY", der)
	// The store may also hold certificates that are not of the key's chain.
	for {
		text = appendPEM(text, "CERTIFICATE", leaf.Raw)
		others = slices.DeleteFunc(others, leaf.Equal)
		i := slices.IndexFunc(others, func(c *x509.Certificate) bool { return leaf.CheckSignatureFrom(c) == nil })
		if i < 0 {
			return text, err
		}
		leaf = others[i]
	}
}

func pkcs12Trust(data []byte, password string) (text []byte, _ error) {
	all, err := pkcs12.DecodeTrustStore(data, password)
	for _, c := range all {
		text = appendPEM(text, "CERTIFICATE", c.Raw)
	}
	return text, err
}

func jksPair(data []byte, password string) ([]byte, error) {
	store := keystore.New()
	if err := store.Load(bytes.NewReader(data), []byte(password)); err != nil {
		return nil, err
	}
	keys := slices.DeleteFunc(store.Aliases(), store.IsTrustedCertificateEntry)
	if len(keys) != 1 {
		return nil, fmt.Errorf("it holds %d keys instead of one", len(keys))
	}
	entry, err := store.GetPrivateKeyEntry(keys[0], []byte(password))
	text := appendPEM(nil, "PRIVATE KEY", entry.PrivateKey)
	for _, c := range entry.CertificateChain {
		text = appendPEM(text, "CERTIFICATE", c.Content)
	}
	return text, err
}

func jksTrust(data []byte, password string) (text []byte, _ error) {
	store := keystore.New()
	if err := store.Load(bytes.NewReader(data), []byte(password)); err != nil {
		return nil, err
	}
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			text = appendPEM(text, "CERTIFICATE", entry.Certificate.Content)
		}
	}
	return text, nil
}
