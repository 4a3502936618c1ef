package bookied

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/observe/telemetry"
	"geminga/pkg/security/certs"
	"geminga/pkg/security/mtls"
	"geminga/pkg/storage/bookie/peers"
	"geminga/rpc/bookiepb"
)

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatalf("timed out: %s", what)
		}
	}
}

// securedRig is a CA, and a bookie "a" that is opened as run does it.
type securedRig struct {
	*server
	t            *testing.T
	dir, address string
	ca           *certs.CA
}

func newSecuredRig(t *testing.T) *securedRig {
	t.Parallel()
	l := sure(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	r := &securedRig{t: t, dir: t.TempDir(), address: l.Addr().String()}
	certsIn(t, r.dir, "create a=127.0.0.1 elsewhere=127.0.0.2 alice", "")
	r.ca = sure(certs.LoadCA(r.path("ca/1/ca.crt"), r.path("ca/1/ca.key")))
	return r
}

func (r *securedRig) path(name string) string { return filepath.Join(r.dir, name) }

func (r *securedRig) secrets(node string) string {
	return "--set=clusterSecretsDirectory=" + r.path(node)
}

func (r *securedRig) identity(others string) []string {
	return []string{"--data", r.path("data"), "--id=a", "--cluster-id=test", "--members=a=" + r.address + others}
}

func (r *securedRig) prepare(args ...string) {
	_, port, _ := net.SplitHostPort(r.address)
	for set := range strings.FieldsSeq(
		"bindAddress=127.0.0.1 httpServerPort=0 gossipPort=0 pprofEnabled=true journalMaxSizeMB=1 journalSyncData=false " +
			"metadataElectionTimeoutMillis=100 ledgerGroupElectionTimeoutMillis=100 bookiePort=" + port) {
		args = append(args, "--set="+set)
	}
	conf, _, _, _, err := parseConfig("test", args)
	log := sure(os.Create(r.path("log")))
	r.server = &server{conf: sure(conf, err), log: slog.New(slog.NewTextHandler(log, nil))}
	r.tele = sure(daemon.OpenTelemetry(conf.log, telemetry.Options{ServiceName: "bookied"}))
	r.t.Cleanup(func() {
		daemon.Finish(r.tele, "bookied", nil, r.close)
		log.Close()
	})
	sure(0, r.openTLS())
}

func (r *securedRig) start(others string, args ...string) error {
	sure(0, initCommand(r.t.Context(), r.identity(others)))
	r.prepare(args...)
	return r.open(r.t.Context(), r.path("data"))
}

func (r *securedRig) awaitLog(text string) {
	r.t.Helper()
	eventually(r.t, text, func() bool { return strings.Contains(string(sure(os.ReadFile(r.path("log")))), text) })
}

func (r *securedRig) certificate(kind string) *tls.Certificate {
	ca, request := r.ca, certs.Request{Name: kind, Hosts: []string{"127.0.0.1"}}
	switch kind {
	case "none":
		return &tls.Certificate{}
	case "other-host":
		request.Hosts = []string{"127.0.0.2"}
	case "other-ca":
		ca = sure(certs.NewCA("of applications", 0))
	case "expired":
		request.ValidFor = -time.Minute
	}
	return new(sure(sure(ca.Issue(request)).TLS()))
}

func (r *securedRig) dialer(kind string) func(context.Context, string) (net.Conn, error) {
	d := tls.Dialer{NetDialer: &net.Dialer{}, Config: &tls.Config{
		RootCAs: r.ca.Pool(), GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return r.certificate(kind), nil
		},
	}}
	return func(ctx context.Context, address string) (net.Conn, error) {
		if kind == "plain" {
			return d.NetDialer.DialContext(ctx, "tcp", address)
		}
		return d.DialContext(ctx, "tcp", address)
	}
}

func (r *securedRig) answersGRPC(kind string) bool {
	conns := peers.NewConns(r.dialer(kind))
	defer conns.Close()
	_, err := bookiepb.NewBookieClient(sure(conns.Get(r.address))).Status(r.t.Context(), &bookiepb.StatusRequest{})
	return err == nil || strings.Contains(err.Error(), "waits for its first start")
}

func (r *securedRig) answersLane(kind string) bool {
	c := sure(r.dialer(kind)(r.t.Context(), r.address))
	defer c.Close()
	_, err := bookiepb.NewLane(c).Call(&bookiepb.RaftHello{ClusterId: "test", BookieId: "b"})
	return err == nil
}

func (r *securedRig) answersHTTP(kind, path string) bool {
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return r.dialer(kind)(ctx, address)
		},
	}}
	resp, err := client.Get("http://" + r.http.Addr().String() + path)
	return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
}

var refusedCallers = []string{"plain", "none", "other-ca", "expired"}

func TestTLSRefusesCallers(t *testing.T) {
	r := newSecuredRig(t)
	sure(0, r.start("", r.secrets("a")))
	for _, path := range []string{"/healthz", "/readyz?exclude=writes", "/metrics"} {
		eventually(t, path, func() bool { return r.answersHTTP("plain", path) })
	}
	for _, kind := range append(refusedCallers, "good") {
		for link, answers := range map[string]bool{
			"gRPC": r.answersGRPC(kind), "lane": r.answersLane(kind), "status": r.answersHTTP(kind, "/status"),
			"pprof": r.answersHTTP(kind, "/debug/pprof/cmdline"),
		} {
			if answers != (kind == "good") {
				t.Errorf("%s, certificate %s: answered %t", link, kind, answers)
			}
		}
	}
	r.awaitLog("it does not use TLS")
	err := (*mtls.Endpoint)(nil).Diagnose(t.Context(), []string{r.address})
	if !strings.Contains(fmt.Sprint(err), "it requires TLS") {
		t.Errorf("a plain client is told: %v", err)
	}
	sure(0, operator{io.Discard}.readOnly(t.Context(), []string{"--bookies", r.address, "--id=a", r.secrets("alice")}))
	r.awaitLog("msg=Audit bookie=a role=alice remote=127.0.0.1:")
}

func TestTLSPrivateMetrics(t *testing.T) {
	r := newSecuredRig(t)
	sure(0, r.start("", r.secrets("a"), "--set=authenticateMetricsEndpoint=true"))
	if r.answersHTTP("plain", "/metrics") || !r.answersHTTP("good", "/metrics") {
		t.Error("/metrics must need a certificate")
	}
}

// mockBookie counts the connections that broke off the handshake, and the others by their protocol.
type mockBookie struct{ refused, grpc, lanes atomic.Int32 }

// mocks starts a bookie for each kind of certificate. check waits until the good one is reached and the others are refused.
func (r *securedRig) mocks() (members, addresses string, check func(lanes int32)) {
	all := map[string]*mockBookie{"good": {}, "other-host": {}, "other-ca": {}, "expired": {}}
	for kind, m := range all {
		l := sure(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{*r.certificate(kind)}}))
		r.t.Cleanup(func() { l.Close() })
		members, addresses = members+","+kind+"="+l.Addr().String(), addresses+","+l.Addr().String()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				var first [1]byte
				if _, err := c.Read(first[:]); err != nil {
					m.refused.Add(1)
				} else if first[0] == bookiepb.LaneMagic[0] {
					m.lanes.Add(1)
				} else {
					m.grpc.Add(1)
				}
				c.Close()
			}
		}()
	}
	return members, addresses[1:], func(lanes int32) {
		good := all["good"]
		eventually(r.t, "the good bookie is reached", func() bool { return good.grpc.Load() >= 4 && good.lanes.Load() >= lanes })
		for kind, m := range all {
			eventually(r.t, kind+" is refused", func() bool { return m == good || m.refused.Load() >= 4+lanes })
			if m != good && m.grpc.Load()+m.lanes.Load() > 0 {
				r.t.Errorf("certificate %s: it was sent data", kind)
			}
		}
	}
}

func TestTLSBookieRefusesBookies(t *testing.T) {
	r := newSecuredRig(t)
	members, _, check := r.mocks()
	sure(0, r.start(members, r.secrets("a")))
	check(4)
}

func TestTLSFirstStartRefusesBothWays(t *testing.T) {
	r := newSecuredRig(t)
	members, _, check := r.mocks()
	r.prepare(append(r.identity(members), r.secrets("a"))...)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { r.firstStart(t.Context(), r.path("data")) })
	check(0)
	for _, kind := range append(refusedCallers, "good") {
		if answers := r.answersGRPC(kind); answers != (kind == "good") {
			t.Errorf("certificate %s: answered %t", kind, answers)
		}
	}
}

func TestTLSCommandRefusesBookies(t *testing.T) {
	r := newSecuredRig(t)
	_, addresses, check := r.mocks()
	go operator{io.Discard}.decommission(t.Context(), []string{"--bookies", addresses, "--id=a", r.secrets("alice")})
	check(0)
}

func TestTLSRefusesAPlainBookie(t *testing.T) {
	r := newSecuredRig(t)
	sure(0, r.start(""))
	e := sure(operatorTLS("", []string{"clusterSecretsDirectory=" + r.path("alice")}))
	defer e.Close()
	if err := e.Diagnose(t.Context(), []string{r.address}); !strings.Contains(fmt.Sprint(err), "it does not use TLS") {
		t.Error(err)
	}
	r.awaitLog("a peer uses TLS, and this bookie does not")
}

func TestTLSRefusesOwnCertificateForAnotherHost(t *testing.T) {
	r := newSecuredRig(t)
	if err := r.start("", r.secrets("elsewhere")); !strings.Contains(fmt.Sprint(err), "valid for 127.0.0.2, not 127.0.0.1") {
		t.Error(err)
	}
}
