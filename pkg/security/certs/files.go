package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"geminga/pkg/sys/textfile"
)

const maxFileSize = 16 << 20

// Pair is a certificate chain and its private key, as PEM.
type Pair struct{ Cert, Key []byte }

// TLS parses the pair, and checks that the key belongs to the certificate.
func (p Pair) TLS() (tls.Certificate, error) {
	p = Pair{textfile.Clean(p.Cert), textfile.Clean(p.Key)}
	if _, err := ParseCertificates(p.Cert); err != nil {
		return tls.Certificate{}, err
	}
	if bytes.Contains(p.Key, []byte("BEGIN ENCRYPTED")) || bytes.Contains(p.Key, []byte("4,ENCRYPTED")) {
		return tls.Certificate{}, errors.New("the key is encrypted; decrypt it with openssl pkey")
	}
	return tls.X509KeyPair(p.Cert, p.Key)
}

// Write replaces both files. Only the owner may read the key.
func (p Pair) Write(certFile, keyFile string) error {
	if err := WriteFile(keyFile, p.Key, 0o600); err != nil {
		return err
	}
	return WriteFile(certFile, p.Cert, 0o644)
}

// WriteFile replaces a file by a rename, so that no reader sees a part of it.
func WriteFile(path string, data []byte, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path))
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}

// ParseCertificates returns the certificates in PEM text, at least one. It refuses a damaged block, which crypto/x509
// would skip: a half-written bundle must not pass for a shorter one.
func ParseCertificates(text []byte) (all []*x509.Certificate, err error) {
	text = textfile.Clean(text)
	begun := bytes.Count(text, []byte("-----BEGIN "))
	block, rest := pem.Decode(text)
	for ; block != nil; block, rest = pem.Decode(rest) {
		begun--
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(all)+1, err)
		}
		all = append(all, c)
	}
	if begun != 0 || bytes.HasPrefix(rest, []byte("-")) {
		return nil, errors.New("a PEM block is incomplete or damaged")
	}
	if len(all) == 0 {
		return nil, errors.New("no PEM certificate found")
	}
	return all, nil
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if len(data) > maxFileSize {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, maxFileSize>>20)
	}
	return data, err
}
