package certs

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

// This file converts the files of Java's keytool to PEM, for the settings of brokers and for the client.properties of Kafka's
// tools. As in Java, the content decides whether a file is read as JKS or as PKCS12, whatever type its user has named.

// KeystorePair returns the store's only key with its certificates. Only in JKS can the key have a password of its own.
func KeystorePair(data []byte, password, keyPassword string) ([]byte, error) {
	if isJKS(data) {
		return jksPair(data, password, keyPassword)
	}
	return pkcs12Pair(data, password)
}

// TruststoreCertificates returns the store's trusted certificates.
func TruststoreCertificates(data []byte, password string) ([]byte, error) {
	if isJKS(data) {
		return jksTrust(data, password)
	}
	return pkcs12Trust(data, password)
}

func isJKS(data []byte) bool { return bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}) }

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

func jksPair(data []byte, password, keyPassword string) ([]byte, error) {
	store := keystore.New()
	if err := store.Load(bytes.NewReader(data), []byte(password)); err != nil {
		return nil, err
	}
	keys := slices.DeleteFunc(store.Aliases(), store.IsTrustedCertificateEntry)
	if len(keys) != 1 {
		return nil, fmt.Errorf("it holds %d keys instead of one", len(keys))
	}
	entry, err := store.GetPrivateKeyEntry(keys[0], []byte(keyPassword))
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
