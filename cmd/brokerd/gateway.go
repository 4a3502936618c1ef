package main

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"geminga/cmd/internal/settings"
	"geminga/cmd/internal/version"
	"geminga/pkg/broker/gateway"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/restproducer"
	"geminga/pkg/frontend/websocket"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/auth"
)

type webSocketSettings struct {
	enabled     *bool // nil: in a standalone
	pingSeconds int
	options     websocket.Options
}

func (w *webSocketSettings) register(s *settings.Set) {
	s.Func("webSocketServiceEnabled", "", "serve the WebSocket API on the web ports; empty: true in standalone, else false", func(v string) error {
		if w.enabled = nil; v == "" {
			return nil
		}
		on, err := strconv.ParseBool(strings.ToLower(v))
		if w.enabled = &on; err != nil {
			return errors.New("want true or false")
		}
		return nil
	})
	o := &w.options
	s.Limit(&o.MaxConnections, "webSocketMaxConnections", 10_000, "WebSockets of a broker; 0, and more than that: half of the files that the process may have open").In("sockets")
	s.Int(&o.MaxTextFrameSize, "webSocketMaxTextFrameSize", 1<<20, settings.Range{Min: 1024, Max: 16 << 20}, "largest frame that a WebSocket's peer may send").In("bytes")
	s.DurationOrNone(&o.SessionIdleTimeout, "webSocketSessionIdleTimeoutMillis", 300_000, time.Millisecond, "a WebSocket without a frame or a pong for so long is closed; 0: never")
	s.Int(&w.pingSeconds, "webSocketPingDurationSeconds", 30, settings.Range{Min: -1, Max: 86_400}, "silence after which a WebSocket is pinged; 0 or -1: never").In("seconds")
}

// gateways are the front ends that reach topics through a client.
type gateways struct {
	client    *client.Client
	rest      *restproducer.Handler
	webSocket *websocket.Server // nil: off
}

func (s *server) openGateways() (err error) {
	if s.gateways.client, err = s.newInternalClient(); err != nil {
		return err
	}
	g := &gateway.Gateway{Client: s.gateways.client, Authenticator: s.authenticator, Authorizer: s.broker.Catalog.Authorizer, Origins: s.origins, Logger: s.log}
	if s.gateways.rest, err = restproducer.New(g, s.tele.MeterProvider()); err != nil {
		return err
	}
	w := &s.conf.webSocket
	if !*cmp.Or(w.enabled, new(s.standalone())) {
		return nil
	}
	o := w.options
	o.PingDuration, o.MeterProvider = time.Duration(w.pingSeconds)*time.Second, s.tele.MeterProvider()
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
	secure := self.TLS != "" && (s.conf.tls.peerEnabled || self.Plain == "")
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
				return s.peerCerts.Dialer(s.conf.tls.peer.config())(ctx, "tcp", address)
			case secure || s.conf.callsByTLS():
				return nil, errors.New("with brokerClientTlsEnabled, reaching the topics of other brokers needs brokerServicePortTls")
			}
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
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
