package brokerd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/cmd/internal/brokerconf"
	"geminga/pkg/security/certs"
)

func onFreePorts(sets ...string) (args []string) {
	for _, set := range append(sets, "bindAddress=127.0.0.1", "brokerServicePort=0", "webServicePort=0", "gossipPort=0",
		"logLevel=error", "brokerShutdownTimeoutMs=200") {
		args = append(args, "--set="+set)
	}
	return args
}

func TestLinksBrokerChecksBookies(t *testing.T) {
	ca, _ := certs.NewCA("cluster", 0)
	other, _ := certs.NewCA("applications", 0)
	files, err := ca.IssueFiles(t.TempDir(), certs.Request{Name: "broker"})
	if err != nil {
		t.Fatal(err)
	}
	var addresses []string
	var bookies, broker sync.WaitGroup
	for name, b := range map[string]struct {
		ca       *certs.CA
		host     string
		validFor time.Duration
	}{
		"good": {ca, "127.0.0.1", 0}, "other host": {ca, "127.0.0.2", 0}, "other CA": {other, "127.0.0.1", 0},
		"expired": {ca, "127.0.0.1", -time.Minute},
	} {
		pair, _ := b.ca.Issue(certs.Request{Name: name, Hosts: []string{b.host}, ValidFor: b.validFor})
		cert, _ := pair.TLS()
		l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
			Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ca.Pool(),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer time.AfterFunc(time.Minute, func() { l.Close() }).Stop()
		addresses = append(addresses, l.Addr().String())
		bookies.Go(func() {
			defer l.Close()
			for seen := 0; seen < 3; {
				c, err := l.Accept()
				if err != nil {
					t.Errorf("%s: %v", name, err)
					return
				}
				err = c.(*tls.Conn).Handshake()
				c.Close()
				if err != nil && !strings.Contains(err.Error(), "tls:") {
					continue // the broker's attempt has timed out
				}
				seen++
				if (err == nil) != (name == "good") {
					t.Errorf("%s: the handshake ends with %v", name, err)
				}
			}
		})
	}
	t.Cleanup(broker.Wait)
	broker.Go(func() {
		runCommand(t.Context(),
			onFreePorts("metadataStoreUrl=bookied:"+strings.Join(addresses, ","), "bookkeeperTLSClientAuthentication=true",
				"bookkeeperTLSCertificateFilePath="+files.CertFile, "bookkeeperTLSKeyFilePath="+files.KeyFile,
				"bookkeeperTLSTrustCertsFilePath="+files.TrustFile))
	})
	bookies.Wait()
}

// The test holds the bookie's port, so a standalone that listened there would not start.
func TestLinksSecuredStandaloneOpensNoBookiePort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conf, _, _, report, err := brokerconf.Parse("test",
		onFreePorts(fmt.Sprint("bookiePort=", l.Addr().(*net.TCPAddr).Port), "journalMaxSizeMB=1",
			"authenticationEnabled=true", "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
			"tokenSecretKey=data:;base64,"+strings.Repeat("A", 44)))
	if err != nil {
		t.Fatal(err)
	}
	s, err := newServer(Host{}, conf, report)
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := s.openStandalone(ctx, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.bookies[0].Ready(ctx), s.broker.Ready(ctx)); err != nil {
		t.Fatal(err)
	}
}

func TestLinksRefuseIncompleteSettings(t *testing.T) {
	for _, set := range []string{
		"bookkeeperTLSClientAuthentication=true", "bookkeeperTLSTrustCertsFilePath=ca.crt", "clusterSecurityPhase=off",
	} {
		if _, _, _, _, err := brokerconf.Parse("test", []string{"--set", set}); err == nil {
			t.Errorf("%s is accepted", set)
		}
	}
}
