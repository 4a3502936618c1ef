package broker_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// certificate is valid for an hour and signed by itself.
func certificate(t *testing.T) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "broker"},
		NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func TestTLS(t *testing.T) {
	s, _ := brokertest.Start(t, func(o *brokertest.Options) {
		o.Pulsar.ListenAddressTLS = "127.0.0.1:0"
		o.Pulsar.TLSConfig = &tls.Config{Certificates: []tls.Certificate{certificate(t)}, MinVersion: tls.VersionTLS12}
	})
	c, err := tls.Dial("tcp", strings.TrimPrefix(s.Self().TLSURL, "pulsar+ssl://"), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	p := &brokertest.Peer{T: t, Conn: c}
	p.Handshake()
	r := p.Lookup(brokertest.Name(1))
	if r.GetBrokerServiceUrlTls() != s.Self().TLSURL || r.GetBrokerServiceUrl() != s.Self().ServiceURL {
		t.Errorf("%v", r)
	}
	p.PublishOne(brokertest.Name(1))
}

func TestNoAutoCreation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Rules.DisableAutoTopicCreation = true })
		p := brokertest.Connect(t, s)
		p.Lookup(brokertest.Name(1))
		got := p.Fails(brokertest.ProducerCommand(brokertest.Name(1), 1, *p.Id(), "")).GetError()
		if got != pulsarpb.ServerError_TopicNotFound {
			t.Errorf("%v", got)
		}
	})
}

func TestOpenFails(t *testing.T) {
	s, _ := brokertest.Start(t)
	taken := strings.TrimPrefix(s.Self().ServiceURL, "pulsar://")
	_, err := broker.Open(t.Context(), broker.Options{Bookies: s.Options.Bookies, Store: s.Options.Store, Loops: 1},
		pulsar.New(pulsar.Options{ListenAddress: taken}))
	if err == nil || !strings.Contains(err.Error(), "brokerServicePort") || !strings.Contains(err.Error(), taken) {
		t.Errorf("port taken: %v", err)
	}
	_, err = broker.Open(t.Context(), broker.Options{Bookies: s.Options.Bookies, Store: s.Options.Store},
		pulsar.New(pulsar.Options{ListenAddressTLS: "x"}))
	if err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("TLS without a certificate: %v", err)
	}
	_, err = broker.Open(t.Context(), broker.Options{MaxMessageSize: 1})
	for _, want := range []string{"maxMessageSize", "bookies"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in: %v", want, err)
		}
	}
}

// A client that does not read what it asks for is not read either, and in the end is closed.
func TestDeafClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.KeepAliveInterval = 100 * time.Millisecond })
		p := brokertest.Pipe(t, s)
		p.Handshake()
		sent := make(chan int)
		go func() { // lookups without reading the answers, until nobody takes them
			n := 0
			frame := brokertest.LookupFrame(t)
			for {
				_ = p.Conn.SetWriteDeadline(time.Now().Add(brokertest.Patience))
				if _, err := p.Conn.Write(frame); err != nil {
					break
				}
				n++
			}
			sent <- n
		}()
		n := <-sent
		if n == 0 || n > 200_000 {
			t.Errorf("%d requests were taken", n)
		}
		brokertest.Connect(t, s).PublishOne(brokertest.Name(1))
	})
}

func TestReady(t *testing.T) {
	s, cluster := brokertest.Start(t)
	if err := s.Ready(t.Context()); err != nil {
		t.Error(err)
	}
	cluster.Down(0)
	if err := s.Ready(t.Context()); err == nil {
		t.Error("ready without metadata")
	}
	cluster.Up(0)
	if _, err := s.TopicStats(context.Background(), "nobody-asked-for-it"); err == nil {
		t.Error("stats of a topic that is not open")
	}
	if _, err := net.ResolveTCPAddr("tcp", strings.TrimPrefix(s.Self().ServiceURL, "pulsar://")); err != nil {
		t.Error(err)
	}
}
