//go:build synctests

package simulation

import (
	"context"
	"crypto/tls"
	"net"
	"path/filepath"

	"geminga/cmd/internal/clusterca"
	"geminga/pkg/model"
	"geminga/pkg/security/certs"
	"geminga/pkg/testkit/simnet"
)

var reachedTLS = newPath("cluster: every link has TLS")

// clientTLS is nil in a run without TLS. A process makes only one run.
var clientTLS *tls.Config

// secure puts TLS on every link, and encrypts gossip. The ports keep their numbers.
func (c *cluster) secure() {
	secrets := filepath.Join(c.dir, "secrets")
	authority := sure(clusterca.Open(secrets, true))
	for _, d := range c.daemons() {
		must(authority.Add(clusterca.Node{Name: d.name, Hosts: []string{d.host.IP()}}))
		d.settings = append(d.settings, "clusterSecretsDirectory="+filepath.Join(secrets, d.name))
	}
	ca := sure(certs.NewCA("ports", 365*model.Day))
	var hosts []string
	for _, d := range c.brokers() {
		hosts = append(hosts, d.host.IP())
	}
	files := sure(ca.IssueFiles(c.dir, certs.Request{Name: "broker", Hosts: hosts}))
	c.brokerSettings = append(c.brokerSettings,
		"brokerServicePort=", "brokerServicePortTls=6650", "webServicePort=", "webServicePortTls=8080", "kafkaListeners=SASL_SSL://:9092",
		"tlsCertificateFilePath="+files.CertFile, "tlsKeyFilePath="+files.KeyFile,
		"brokerClientTlsEnabled=true", "brokerClientTrustCertsFilePath="+files.TrustFile)
	clientTLS = &tls.Config{RootCAs: ca.Pool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	c.reach(reachedTLS)
}

// dialBroker connects to any port of a broker.
func dialBroker(ctx context.Context, p *simnet.Process, address string) (net.Conn, error) {
	conn, err := p.Dial(ctx, address)
	if err != nil || clientTLS == nil {
		return conn, err
	}
	config := clientTLS.Clone()
	config.ServerName, _, _ = net.SplitHostPort(address)
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secured, nil
}

func pulsarScheme() string {
	if clientTLS != nil {
		return "pulsar+ssl://"
	}
	return "pulsar://"
}
