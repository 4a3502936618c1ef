package replicator

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/certs"
)

const (
	operationTimeout = 15 * time.Second
	keepAlive        = 10 * time.Second
)

// clusterData are the fields of Pulsar's ClusterData that a replicator goes by.
type clusterData struct {
	ServiceURL, ServiceURLTLS             string
	BrokerServiceURL, BrokerServiceURLTLS string
	ListenerName                          string
	ProxyServiceURL, ProxyProtocol        string

	AuthenticationPlugin, AuthenticationParameters string

	BrokerClientTLSEnabled, BrokerClientTLSEnabledWithKeyStore, TLSAllowInsecureConnection   bool
	BrokerClientTrustCertsFilePath, BrokerClientCertificateFilePath, BrokerClientKeyFilePath string
}

// remote is the clients of another cluster, as one version of its record describes it.
type remote struct {
	*client.Client
	data        clusterData
	credentials auth.Client
	files       *certs.Source // nil: without TLS
	dial        func(ctx context.Context, address string) (net.Conn, error)
	webURLs     []string
	admin       *adminclient.Client // nil: the record has no address for it
	transport   *http.Transport
}

// openRemote returns errors that quote nothing of the credentials.
func openRemote(m *Manager, record catalog.Cluster) (_ *remote, err error) {
	r := &remote{credentials: m.opts.Credentials, dial: m.opts.Dial}
	d := &r.data
	if text, err := json.Marshal(record); err != nil || json.Unmarshal(text, d) != nil {
		return nil, errors.New("a field has the wrong type")
	}
	if d.AuthenticationPlugin != "" {
		r.credentials, err = auth.NewClient(d.AuthenticationPlugin, d.AuthenticationParameters)
		if err != nil {
			return nil, errors.New(strings.Replace(err.Error(), "brokerClientAuthentication", "authentication", 1))
		}
	}
	brokers, err := r.chooseAddresses(m)
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return r.connect(ctx, address) }
	r.transport = &http.Transport{DialContext: dial, DialTLSContext: dial, IdleConnTimeout: keepAlive}
	if len(r.webURLs) > 0 {
		r.admin = adminclient.New(adminclient.Options{URLs: r.webURLs, Transport: r, Timeout: operationTimeout,
			UserAgent: "Geminga/" + m.version})
	}
	r.Client, err = client.New(client.Options{
		URL: brokers, Credentials: r.credentials.Credentials, ListenerName: d.ListenerName,
		Version:          "Geminga " + m.version + " replicator",
		OperationTimeout: operationTimeout, KeepAlive: keepAlive, Dial: r.connect, Replicator: true,
	})
	if err != nil {
		r.files.Close()
		return nil, err
	}
	return r, nil
}

// chooseAddresses takes the plain addresses or those with TLS, and opens the files that the latter need.
func (r *remote) chooseAddresses(m *Manager) (brokers string, _ error) {
	d := &r.data
	brokers, web := d.BrokerServiceURL, d.ServiceURL
	if d.BrokerClientTLSEnabled || brokers == "" {
		brokers, web = d.BrokerServiceURLTLS, d.ServiceURLTLS
	}
	switch secure := strings.HasPrefix(brokers, "pulsar+ssl://"); {
	case brokers == "":
		return "", errors.New("it needs a brokerServiceUrl, or with brokerClientTlsEnabled a brokerServiceUrlTls")
	case strings.Contains(brokers+web, "@"):
		return "", errors.New("an address has a user's name in it: credentials belong in authenticationParameters")
	case d.ProxyServiceURL != "" && (!secure || d.ProxyProtocol != "SNI"):
		return "", errors.New("proxyServiceUrl needs TLS and the proxyProtocol SNI")
	case secure:
		if err := r.openFiles(m); err != nil {
			return "", err
		}
	}
	if scheme, hosts, ok := strings.Cut(strings.TrimSuffix(web, "/"), "://"); ok {
		for host := range strings.SplitSeq(hosts, ",") {
			r.webURLs = append(r.webURLs, scheme+"://"+host)
		}
	}
	return brokers, nil
}

func (r *remote) openFiles(m *Manager) (err error) {
	o, d := m.opts.TLSFiles, &r.data
	if d.BrokerClientTLSEnabledWithKeyStore {
		return errors.New("key stores are not read from a cluster's record: name PEM files")
	}
	if d.BrokerClientTrustCertsFilePath != "" {
		o.TrustFile, o.DecodeTrust = d.BrokerClientTrustCertsFilePath, nil
	}
	if cert := cmp.Or(r.credentials.CertFile, d.BrokerClientCertificateFilePath); cert != "" {
		o.CertFile, o.KeyFile, o.DecodePair = cert, cmp.Or(r.credentials.KeyFile, d.BrokerClientKeyFilePath), nil
	}
	o.Name, o.Logger = "replicator", m.log
	r.files, err = certs.Open(o)
	return err
}

func (r *remote) connect(ctx context.Context, address string) (net.Conn, error) {
	if r.files == nil {
		return r.dial(ctx, address)
	}
	config := r.files.Client(nil, address)
	if r.data.TLSAllowInsecureConnection {
		config.VerifyConnection = nil
	}
	if proxy, err := url.Parse(r.data.ProxyServiceURL); err == nil && proxy.Host != "" {
		address = proxy.Host
	}
	socket, err := r.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	secured := tls.Client(socket, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		socket.Close()
		return nil, err
	}
	return secured, nil
}

func (r *remote) close() {
	r.Client.Close()
	r.transport.CloseIdleConnections()
	r.files.Close()
}

// RoundTrip adds the credentials, also after a redirect to another of the cluster's brokers.
func (r *remote) RoundTrip(request *http.Request) (*http.Response, error) {
	if (request.URL.Scheme == "https") != (r.files != nil) {
		return nil, errors.New("the scheme does not go with that of the cluster's brokers")
	}
	request = request.Clone(request.Context())
	if err := r.credentials.SetHeaders(request); err != nil {
		return nil, err
	}
	return r.transport.RoundTrip(request)
}
