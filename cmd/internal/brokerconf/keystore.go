package brokerconf

import (
	"fmt"
	"slices"
	"strings"

	"geminga/cmd/internal/settings"
	"geminga/pkg/security/certs"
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
	return k.explain(certs.KeystorePair(data, k.password, k.password))
}

func (k *keyStore) decodeTrust(data []byte) ([]byte, error) {
	return k.explain(certs.TruststoreCertificates(data, k.password))
}

func (k *keyStore) explain(text []byte, err error) ([]byte, error) {
	if !slices.Contains([]string{"JKS", "PKCS12"}, strings.ToUpper(k.kind)) {
		return nil, fmt.Errorf("%sType is %q: convert the store with keytool -importkeystore -deststoretype PKCS12", k.setting, k.kind)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %[1]s as JKS or PKCS12 with %[1]sPassword: %[2]w", k.setting, err)
	}
	return text, nil
}
