package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/testkit/bubble"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func open(t *testing.T, o Options) *Source {
	s := must(Open(o))
	t.Cleanup(s.Close)
	return s
}

func awaitRefresh() {
	time.Sleep(3 * time.Second)
	synctest.Wait()
}

// handshake returns what the server has seen, and the errors of both sides.
func handshake(server, client *tls.Config) (tls.ConnectionState, error) {
	a, b := net.Pipe()
	a.SetDeadline(time.Now().Add(time.Second))
	s, c, done := tls.Server(a, server), tls.Client(b, client), make(chan error)
	go func() {
		_, err := io.ReadAll(c)
		done <- err
	}()
	err := s.Handshake()
	a.Close()
	return s.ConnectionState(), errors.Join(err, <-done)
}

func TestVerification(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := must(NewCA("ca", 0))
		issue := func(ca *CA, r Request) *Source { return open(t, must(ca.IssueFiles(t.TempDir(), r))) }
		hosts := []string{"*.example", "10.0.0.1", "::1"}
		good, client := issue(ca, Request{Name: "s", Hosts: hosts}), issue(ca, Request{Name: "c"})
		for _, c := range []struct {
			server     *Source
			host, want string
		}{
			{good, "a.example:1", "<nil>"}, {good, "10.0.0.1", "<nil>"}, {good, "[::1]:1", "<nil>"},
			{good, "10.0.0.2:1", "not 10.0.0.2"}, {good, "s", "not s"}, {good, ":1", "no host"},
			{client, "c", "failed to verify"},
			{issue(ca, Request{Name: "s", Hosts: hosts, ValidFor: -time.Minute}), "a.example", "expired"},
			{issue(must(NewCA("ca", 0)), Request{Name: "s", Hosts: hosts}), "a.example", "unknown authority"},
		} {
			seen, err := handshake(c.server.Server(&tls.Config{ClientAuth: tls.RequireAnyClientCert}), client.Client(nil, c.host))
			if !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s: %v, want %s", c.host, err, c.want)
			}
			if presented := len(seen.PeerCertificates) > 0; presented != (err == nil) {
				t.Errorf("%s: certificate presented: %t, after %v", c.host, presented, err)
			}
		}
	})
}

// Kubernetes updates a mounted secret by renaming a symbolic link to its directory.
func TestChangeOfCABySymlink(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, next, root := must(NewCA("old", 0)), must(NewCA("next", 0)), t.TempDir()
		mount := func(side string, issuer *CA, trusted ...[]byte) Options {
			dir, link := t.TempDir(), filepath.Join(root, side)
			o := must(issuer.IssueFiles(dir, Request{Name: "x", Hosts: []string{"x"}}))
			must(0, errors.Join(WriteFile(o.TrustFile, slices.Concat(trusted...), 0o600), os.Symlink(dir, link+"~"),
				os.Rename(link+"~", link)))
			return Options{CertFile: link + "/x.pem", KeyFile: link + "/x.key", TrustFile: link + "/ca.pem"}
		}
		server := open(t, mount("server", old, old.Cert)).Server(&tls.Config{ClientAuth: tls.RequireAndVerifyClientCert})
		client := open(t, mount("client", old, old.Cert)).Client(nil, "x")
		for i, step := range []struct {
			side    string
			issuer  *CA
			trusted [][]byte
			works   bool
		}{
			{"server", next, [][]byte{old.Cert, next.Cert}, false},
			{"client", old, [][]byte{old.Cert, next.Cert}, true},
			{"server", next, [][]byte{next.Cert}, false},
			{"client", next, [][]byte{next.Cert}, true},
		} {
			mount(step.side, step.issuer, step.trusted...)
			awaitRefresh()
			if _, err := handshake(server, client); (err == nil) != step.works {
				t.Errorf("step %d: %v", i, err)
			}
		}
	})
}

func TestUnusableFilesChangeNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := must(NewCA("ca", 0))
		o, other := must(ca.IssueFiles(t.TempDir(), Request{Name: "x", Hosts: []string{"x"}})), must(NewCA("other", 0))
		log := must(os.Create(filepath.Join(t.TempDir(), "log")))
		defer log.Close()
		o.Logger = slog.New(slog.NewTextHandler(log, nil))
		s := open(t, o)
		for _, c := range []struct {
			path    string
			content []byte
			want    string
		}{
			{o.KeyFile, other.Key, "does not match"},
			{o.KeyFile, []byte("-----BEGIN ENCRYPTED PRIVATE KEY-----"), "is encrypted"},
			{o.CertFile, nil, "no PEM certificate"},
			{o.TrustFile, slices.Concat(other.Cert, ca.Cert[:200]), "incomplete"},
		} {
			before := must(os.ReadFile(c.path))
			os.WriteFile(c.path, c.content, 0o600)
			awaitRefresh()
			if _, err := handshake(s.Server(nil), s.Client(nil, "x")); err != nil || s.pair.stale.Load() == s.trust.stale.Load() {
				t.Errorf("%s: not served as stale: %v", c.want, err)
			}
			if text := must(os.ReadFile(log.Name())); bytes.Count(text, []byte(c.want)) != 1 {
				t.Errorf("%q is not logged once: %s", c.want, text)
			}
			if _, err := Open(o); err == nil || !strings.Contains(err.Error(), c.path) {
				t.Errorf("%s: Open: %v", c.want, err)
			}
			os.WriteFile(c.path, before, 0o600)
		}
	})
}

func TestBadRequests(t *testing.T) {
	ca := must(NewCA("ca", 0))
	for _, r := range []Request{
		{Name: "a/b"}, {Name: "ca"}, {}, {Name: "a", Hosts: []string{"a:1"}}, {Name: "a", Hosts: []string{""}},
	} {
		if _, err := ca.IssueFiles(t.TempDir(), r); err == nil {
			t.Errorf("%+v is issued", r)
		}
	}
}
