// Package clusterca keeps the private CA of a cluster, and the secrets of its nodes, in a directory:
//
//	ca/state.json     which generation signs, and which are trusted
//	ca/1/, ca/2/, …   a generation: a CA and a gossip key, never changed or deleted
//	NAME/             the four files that a node needs
//
// Every operation can be repeated after an interruption.
package clusterca

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"geminga/pkg/security/certs"
	"geminga/pkg/storage/vfs"
)

// The files of a node. The first three are named as in a TLS secret of Kubernetes.
const (
	CertFile    = "tls.crt"
	KeyFile     = "tls.key"
	TrustFile   = "ca.crt"
	KeyringFile = "gossip.keys"
)

const (
	caDir     = "ca"
	caKeyFile = "ca.key"
	stateFile = "state.json"
)

// state names generations. Other is trusted besides: the next one after the step "trust", the previous one after "switch", else
// 0.
type state struct {
	Signer int `json:"signer"`
	Other  int `json:"other,omitempty"`
}

// Authority is an open directory. Close releases its lock.
type Authority struct {
	io.Closer
	ValidFor time.Duration // of the certificates that it issues; 0: a year

	dir         string
	state       state
	signer      *certs.CA
	trust, keys []byte // the same for all nodes
}

// Open opens a directory. With create, it makes a CA if the directory holds neither one nor what another CA has issued.
func Open(dir string, create bool) (_ *Authority, err error) {
	a := &Authority{dir: dir}
	path := filepath.Join(dir, caDir, stateFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		if !create {
			return nil, fmt.Errorf("%s holds no CA: make one with bookied certs create", dir)
		}
		if nodes, _ := a.Nodes(); len(nodes) > 0 || exists(filepath.Join(dir, CertFile)) {
			return nil, fmt.Errorf("%s holds certificates but not their CA: run this where the CA is", dir)
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	a.Closer, err = (vfs.Disk{}).Lock(filepath.Join(dir, caDir, "lock"))
	if err != nil {
		return nil, fmt.Errorf("cannot lock %s: %w", dir, err)
	}
	if err := a.readState(path); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

func (a *Authority) readState(path string) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		if err := a.generate(1); err != nil {
			return err
		}
		return a.save(state{Signer: 1})
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &a.state); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return a.load()
}

func (a *Authority) save(s state) error {
	a.state = s
	if err := a.load(); err != nil {
		return err
	}
	text, _ := json.Marshal(s) // numbers always encode
	return certs.WriteFile(filepath.Join(a.dir, caDir, stateFile), append(text, '\n'), 0o644)
}

func (a *Authority) path(generation int, file string) string {
	return filepath.Join(a.dir, caDir, strconv.Itoa(generation), file)
}

func (a *Authority) load() (err error) {
	a.signer, err = certs.LoadCA(a.path(a.state.Signer, TrustFile), a.path(a.state.Signer, caKeyFile))
	if err != nil {
		return err
	}
	a.trust = a.signer.Cert
	a.keys, err = os.ReadFile(a.path(a.state.Signer, KeyringFile))
	if err != nil || a.state.Other == 0 {
		return err
	}
	cert, certErr := os.ReadFile(a.path(a.state.Other, TrustFile))
	key, keyErr := os.ReadFile(a.path(a.state.Other, KeyringFile))
	a.trust, a.keys = append(a.trust, cert...), append(a.keys, key...)
	return errors.Join(certErr, keyErr)
}

func (a *Authority) generate(generation int) error {
	if exists(a.path(generation, "")) {
		return nil
	}
	ca, err := certs.NewCA(fmt.Sprintf("Geminga cluster CA %d %s", generation, rand.Text()[:8]), 0)
	if err != nil {
		return err
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return createDir(a.path(generation, ""), func(dir string) error {
		return errors.Join(ca.Write(filepath.Join(dir, TrustFile), filepath.Join(dir, caKeyFile)),
			certs.WriteFile(filepath.Join(dir, KeyringFile), []byte(base64.StdEncoding.EncodeToString(key)+"\n"), 0o600))
	})
}

// createDir makes a directory with all its files or not at all. It fails if the directory exists and holds anything.
func createDir(path string, fill func(dir string) error) error {
	tmp, err := os.MkdirTemp(filepath.Dir(path), ".new")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	if err := fill(tmp); err != nil {
		return err
	}
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		if err := os.Remove(path); err != nil {
			return fmt.Errorf("%s exists without %s, and cannot be replaced: %w", path, CertFile, errors.Unwrap(err))
		}
	}
	return os.Rename(tmp, path)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, os.ErrNotExist)
}
