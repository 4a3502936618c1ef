package websocket

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ws "github.com/coder/websocket"

	"geminga/pkg/remote/client"
	"geminga/pkg/testkit/gatewaytest"
	"geminga/pkg/topics/topicstats"
)

// stage adds a server, whose sockets are pipes. They have no buffers, so a peer that does not read stops the writer at once.
type stage struct {
	*gatewaytest.Stage
	server *Server
	http   *http.Client
}

func onStage(t *testing.T, o Options, f func(*stage)) {
	gatewaytest.Run(t, func(base *gatewaytest.Stage) {
		s, err := New(base.Gateway, o)
		base.OK(err)
		l := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
		web, transport := &http.Server{Handler: s}, &http.Transport{DialContext: l.dial}
		go web.Serve(l)
		defer func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			s.Close(ctx)
			web.Close()
			transport.CloseIdleConnections()
		}()
		f(&stage{base, s, &http.Client{Transport: transport}})
	})
}

type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipes) dial(context.Context, string, string) (net.Conn, error) {
	mine, theirs := net.Pipe()
	l.conns <- theirs
	return mine, nil
}

func (l *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipes) Close() error {
	close(l.closed)
	return nil
}
func (l *pipes) Addr() net.Addr { return &net.TCPAddr{} }

type peer struct {
	*ws.Conn
	g *stage
}

// dial returns the status of the handshake. In the path, T stands for persistent/public/default.
func (g *stage) dial(path string, o ws.DialOptions) (*peer, int) {
	o.HTTPClient = g.http
	conn, resp, err := ws.Dial(g.Ctx, "ws://broker/ws/"+strings.Replace(path, "/T/", "/persistent/public/default/", 1), &o)
	if resp == nil {
		g.Fatal(err)
	}
	if err == nil {
		conn.SetReadLimit(-1)
		g.Cleanup(func() { conn.CloseNow() })
	}
	return &peer{conn, g}, resp.StatusCode
}

func as(role string) ws.DialOptions {
	return ws.DialOptions{HTTPHeader: http.Header{"Authorization": {"Bearer " + role}}}
}

func (g *stage) open(role, path string) *peer {
	g.Helper()
	p, status := g.dial(path, as(role))
	if status != http.StatusSwitchingProtocols {
		g.Fatalf("%s: %d", path, status)
	}
	return p
}

func (g *stage) send(name string, payloads ...string) {
	for _, payload := range payloads {
		g.Send(client.ProducerOptions{Topic: name}, &client.Outgoing{Payload: []byte(payload)})
	}
}

func (g *stage) stats(name string) topicstats.Topic {
	synctest.Wait()
	stats, err := g.Broker.Topics.Admin.TopicStats(g.Ctx, g.Topic(name))
	g.OK(err)
	return stats
}

type frame struct {
	Result, MessageID, ID, Topic string
	Payload                      []byte
	SchemaVersion                *int
	RedeliveryCount              int
	EncryptionContext            *encryption
}

func (p *peer) say(format string, args ...any) {
	p.g.OK(p.Write(p.g.Ctx, ws.MessageText, fmt.Appendf(nil, format, args...)))
}

func (p *peer) hear() (f frame) {
	p.g.Helper()
	_, text, err := p.Read(p.g.Ctx)
	p.g.OK(err)
	p.g.OK(json.Unmarshal(text, &f))
	return f
}

func (p *peer) wants(payload string) frame {
	p.g.Helper()
	f := p.hear()
	if string(f.Payload) != payload {
		p.g.Fatalf("%.100q instead of %.100q", f.Payload, payload)
	}
	return f
}

// closesWith also checks when: not before least, and within three seconds of it.
func (p *peer) closesWith(code ws.StatusCode, least time.Duration) {
	p.g.Helper()
	began := time.Now()
	_, text, err := p.Read(p.g.Ctx)
	if took := time.Since(began); ws.CloseStatus(err) != code || took < least || took > least+3*time.Second {
		p.g.Fatalf("%q, %v after %v; want %v after %v", text, err, took, code, least)
	}
}
