package brokerd

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"geminga/cmd/internal/version"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/gateway"
	"geminga/pkg/frontend/restproducer"
	"geminga/pkg/frontend/websocket"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/auth"
	"geminga/pkg/sys/network"
)

// gateways are the front ends that reach topics through a client.
type gateways struct {
	client    *client.Client
	rest      *restproducer.Handler
	webSocket *websocket.Server // nil: off
}

func (s *server) openGateways() (err error) {
	s.gateways.client, err = s.newInternalClient()
	if err != nil {
		return err
	}
	g := &gateway.Gateway{
		Client: s.gateways.client, Authenticator: s.authenticator, Authorizer: s.broker.Catalog.Authorizer,
		Origins: s.origins, Logger: s.log, Audit: s.broker.Audit, Connections: s.broker.Catalog.Limits.Connections,
	}
	s.gateways.rest, err = restproducer.New(g, s.tele.MeterProvider())
	if err != nil {
		return err
	}
	w := &s.conf.WebSocket
	if !*cmp.Or(w.Enabled, new(s.standalone())) {
		return nil
	}
	o := w.Options
	o.PingDuration, o.MeterProvider = time.Duration(w.PingSeconds)*time.Second, s.tele.MeterProvider()
	o.MaxConnections = connectionLimit(openFiles()/2, o.MaxConnections)
	s.gateways.webSocket, err = websocket.New(g, o)
	return err
}

func (g *gateways) mounts() []admin.Mount {
	var sockets http.Handler = http.HandlerFunc(websocket.Disabled)
	if g.webSocket != nil {
		sockets = g.webSocket
	}
	return []admin.Mount{{Path: websocket.Prefix, Handler: sockets}, {Path: restproducer.Prefix, Handler: g.rest}}
}

// closeSockets comes before the broker's Close, so that what producers have sent is still stored.
func (g *gateways) closeSockets(ctx context.Context) {
	if g.webSocket != nil {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		g.webSocket.Close(ctx)
	}
}

func (g *gateways) closeClient() {
	if g.client != nil {
		g.client.Close()
	}
}

// newInternalClient returns a client that reaches this broker in memory, and others with the brokerClient settings.
func (s *server) newInternalClient() (*client.Client, error) {
	self := s.broker.Self().Service()
	secure := self.TLS != "" && (s.conf.TLS.PeerEnabled || self.Plain == "")
	urlOf := func(e ownership.Endpoints) string {
		if secure {
			return e.TLS
		}
		return e.Plain
	}
	return client.New(client.Options{
		URL: urlOf(self), Version: "Geminga gateway " + version.ThisBuild().Version, Credentials: s.brokerCredentials, Logger: s.log,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			hasAddress := func(e ownership.Endpoints) bool {
				addresses, _ := client.Addresses(urlOf(e)) // none, if it has no such port
				return slices.Contains(addresses, address)
			}
			switch {
			case hasAddress(self):
				return s.pulsar.DialInternal()
			case !slices.ContainsFunc(s.members.Brokers(), func(m ownership.Member) bool { return hasAddress(m.Service()) }):
				return nil, errors.New("no live broker of this cluster has that address")
			case secure && s.peerCerts != nil:
				return s.peerCerts.Dialer(s.conf.TLS.Peer.Config())(ctx, "tcp", address)
			case secure || s.conf.CallsByTLS():
				return nil, errors.New("with brokerClientTlsEnabled, reaching the topics of other brokers needs brokerServicePortTls")
			}
			return network.Dial(ctx, s.host.Network, address)
		},
	})
}

// brokerCredentials names the method of a certificate, which HTTP finds by itself.
func (s *server) brokerCredentials(ctx context.Context) (method, data string, err error) {
	if s.credentials.Method() == "" && s.peerFiles().CertFile != "" {
		return auth.MethodTLS, "", nil
	}
	return s.credentials.Credentials(ctx)
}
