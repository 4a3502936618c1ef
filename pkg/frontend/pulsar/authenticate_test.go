package pulsar_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/auth"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

const tokenLife, refreshCheck = 3 * time.Second, 2 * time.Second

// shortTokens takes a token for its role, but for a few words.
type shortTokens struct{}

func (shortTokens) Name() string   { return "short" }
func (shortTokens) Method() string { return auth.MethodToken }

func (shortTokens) Authenticate(ctx context.Context, c auth.Credentials) (auth.Principal, error) {
	switch c.Data {
	case "expired":
		return auth.Principal{}, auth.ErrExpired
	case "alice in a group":
		return auth.Principal{Role: "alice", Groups: auth.Groups{"g"}, Expires: time.Now().Add(tokenLife)}, nil
	case "hangs":
		<-ctx.Done()
		return auth.Principal{}, auth.ErrUnavailable
	}
	return auth.Principal{Role: c.Data, Expires: time.Now().Add(tokenLife)}, nil
}

func withShortTokens(forwarded bool) func(*brokertest.Options) {
	return func(o *brokertest.Options) {
		o.Pulsar.HandshakeTimeout = 5 * time.Second
		o.Authenticator, _ = auth.New(auth.Options{
			Providers: []auth.Provider{shortTokens{}}, AnonymousRole: "guest", ProxyRoles: []string{"proxy"},
			RefreshCheck: refreshCheck, AuthenticateOriginalAuthData: forwarded,
		})
	}
}

// tokenConnect is CONNECT with a token, or with "proxy's/client's".
func tokenConnect(tokens string, refreshes bool) []byte {
	own, original, _ := strings.Cut(tokens, "/")
	b, _ := protocol.AppendCommand(nil,
		&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: &pulsarpb.CommandConnect{
			ClientVersion: new("test"), ProtocolVersion: new(int32(protocol.Version)), AuthMethodName: new("token"), AuthData: []byte(own),
			OriginalPrincipal: &original, OriginalAuthMethod: new("token"), OriginalAuthData: &original,
			FeatureFlags: &pulsarpb.FeatureFlags{SupportsAuthRefresh: &refreshes},
		}})
	return b
}

func logIn(g *brokertest.Stage, tokens string, refreshes bool) *brokertest.Peer {
	p := brokertest.Pipe(g.T, g.Broker)
	p.Write(tokenConnect(tokens, refreshes))
	p.Expect(pulsarpb.BaseCommand_CONNECTED)
	return p
}

func answerChallenge(p *brokertest.Peer, token string) {
	p.T.Helper()
	if c := p.Expect(pulsarpb.BaseCommand_AUTH_CHALLENGE).AuthChallenge.Challenge; string(c.AuthData) != "PulsarAuthRefresh" {
		p.T.Errorf("the Java client refreshes nothing for %v", c)
	}
	p.Send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_AUTH_RESPONSE.Enum(), AuthResponse: &pulsarpb.CommandAuthResponse{
			Response: &pulsarpb.AuthData{AuthData: []byte(token)},
		},
	})
}

// endsWith wants these errors, nothing else, and then the end of the connection.
func endsWith(p *brokertest.Peer, codes ...pulsarpb.ServerError) {
	p.T.Helper()
	for _, code := range codes {
		if e := p.Expect(pulsarpb.BaseCommand_ERROR).Error; e.GetError() != code {
			p.T.Errorf("%v, want %v", e, code)
		}
	}
	if cmd, _, err := p.Frame(); !errors.Is(err, io.EOF) {
		p.T.Errorf("want the end of the connection: %v, %v", cmd, err)
	}
}

func TestNothingIsServedBeforeAuthentication(t *testing.T) {
	brokertest.OnStage(t, withShortTokens(true), func(g *brokertest.Stage) {
		for tokens, code := range map[string]pulsarpb.ServerError{
			"expired": pulsarpb.ServerError_AuthenticationError, "proxy/expired": pulsarpb.ServerError_AuthenticationError,
			"proxy": pulsarpb.ServerError_AuthorizationError, "alice/root": pulsarpb.ServerError_AuthorizationError,
			"hangs": pulsarpb.ServerError_ServiceNotReady,
		} {
			p, began := brokertest.Pipe(g.T, g.Broker), time.Now()
			p.Write(append(tokenConnect(tokens, true), brokertest.LookupFrame(t)...))
			logIn(g, "bob", true).Lookup(brokertest.Name(1))
			if time.Since(began) > time.Second {
				t.Errorf("%s has held up another client", tokens)
			}
			endsWith(p, code)
		}
		p, began := brokertest.Pipe(g.T, g.Broker), time.Now()
		p.Write(binary.BigEndian.AppendUint32(nil, pulsar.MaxAuthFrame+1))
		endsWith(p)
		if time.Since(began) > time.Second {
			t.Error("the broker has waited for a stranger's large frame")
		}
	})
}

func TestAProxysClientLearnsWhyItIsRefused(t *testing.T) {
	brokertest.OnStage(t, withShortTokens(true), func(g *brokertest.Stage) {
		p, began := brokertest.Pipe(g.T, g.Broker), time.Now()
		p.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: &pulsarpb.CommandConnect{
			ClientVersion: new("test"), AuthMethodName: new("token"), AuthData: []byte("proxy"), ProxyVersion: new("1"),
			OriginalPrincipal: new("alice"), OriginalAuthMethod: new("token"), OriginalAuthData: new("expired"),
		}})
		p.Expect(pulsarpb.BaseCommand_CONNECTED)
		p.Write(brokertest.LookupFrame(t))
		r := p.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse
		if r.GetError() != pulsarpb.ServerError_AuthorizationError || !strings.Contains(r.GetMessage(), "expired") {
			t.Errorf("answered %v", r)
		}
		endsWith(p)
		if time.Since(began) > 7*time.Second {
			t.Error("the connection has outlived the time for a handshake")
		}
	})
}

func TestCommandsWaitForAuthentication(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) {
			o.Authenticator, _ = auth.New(auth.Options{Providers: []auth.Provider{shortTokens{}}})
		})
		p := brokertest.Dial(t, s)
		p.Write(append(tokenConnect("alice", true), brokertest.LookupFrame(t)...))
		p.Expect(pulsarpb.BaseCommand_CONNECTED)
		p.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE)
		p.Producer(brokertest.Name(1), 1, "")
		p.Publish(1, 0, strings.Repeat("x", 2*pulsar.MaxAuthFrame))
	})
}

func TestExpiryOnAnOpenConnection(t *testing.T) {
	brokertest.OnStage(t, withShortTokens(true), func(g *brokertest.Stage) {
		for _, tokens := range []string{"alice", "proxy/alice"} {
			for _, last := range []string{"expired", "root", "proxy"} {
				p := logIn(g, tokens, true)
				p.Producer(brokertest.Name(1), 1, "")
				for i := range uint64(2) {
					began := time.Now()
					answerChallenge(p, "alice")
					between(t, "challenged", time.Since(began), tokenLife)
					p.Publish(1, i, "still served")
				}
				answerChallenge(p, last)
				endsWith(p, pulsarpb.ServerError_AuthenticationError)
			}
		}
		silent := logIn(g, "alice", true)
		silent.Expect(pulsarpb.BaseCommand_AUTH_CHALLENGE)
		began := time.Now()
		endsWith(silent)
		between(t, "closed without an answer", time.Since(began), refreshCheck)

		began = time.Now()
		endsWith(logIn(g, "alice", false))
		between(t, "closed without a challenge", time.Since(began), tokenLife)
		g.Publish(1, 0, "the anonymous role never expires")
	})
	brokertest.OnStage(t, withShortTokens(false), func(g *brokertest.Stage) { endsWith(logIn(g, "proxy/alice", true)) })
}

func TestAConnectionEndsWithoutAnErrorWhenItsGroupsChange(t *testing.T) {
	brokertest.OnStage(t, withShortTokens(true), func(g *brokertest.Stage) {
		p := logIn(g, "alice in a group", true)
		answerChallenge(p, "alice in a group")
		answerChallenge(p, "alice")
		endsWith(p)
	})
}
