package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/scram"
)

const (
	mechanismPlain  = "PLAIN"
	mechanismBearer = "OAUTHBEARER"
)

var (
	errNotLoggedIn = errors.New("a request before SASL authentication: check the client's security.protocol")
	errBadSASL     = errors.New("the SASL message is malformed")
	errOtherRole   = errors.New("a connection cannot change its role")
)

// loggedIn reports whether requests may be served. On a listener without SASL it first authenticates the client by its
// certificate, or as the anonymous role, and has the request wait for that.
func (c *conn) loggedIn() (bool, error) {
	if c.login.state != loginByCertificate {
		err := c.login.check(c.IO.Loop().Now())
		return err == nil, err
	}
	c.logInByCertificate()
	return false, nil
}

func (c *conn) logInByCertificate() {
	var credentials auth.Credentials
	if chain := c.IO.PeerChain(); len(chain) > 0 {
		credentials = auth.Credentials{Method: auth.MethodTLS, Certificate: chain[0]}
	}
	c.pause()
	c.aside(func() { c.refusal = c.endLogin(c.identify(credentials)) }, func() { c.ending = c.refusal })
}

// identify blocks. Without authentication in the broker, any credentials pass, as they do for Pulsar's clients.
func (c *conn) identify(credentials auth.Credentials) (auth.Identity, error) {
	a := c.front.core.Options.Authenticator
	if a == nil {
		return auth.Identity{}, nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, loginTimeout)
	defer cancel()
	return a.Connect(ctx, credentials, auth.Original{})
}

// endLogin admits the client, unless there is an error. On a broker that has just started, it waits until all permissions are
// known: lists would lack what the client may see.
func (c *conn) endLogin(id auth.Identity, err error) error {
	ctx, cancel := context.WithTimeout(c.ctx, loginTimeout)
	defer cancel()
	if err == nil && c.front.core.Catalog.Authorizer.AwaitWatches(ctx) != nil {
		err = auth.ErrUnavailable
	}
	if err == nil {
		err = c.login.accept(id.From(c.Remote))
	}
	if err != nil {
		c.Warn(ingress.KindAuthentication, "Kafka connection closed: authentication failed", "client", c.clientID, "error", err)
	}
	return err
}

// SaslHandshake chooses the mechanism, at first and again before the credentials expire.
func handleSASLHandshake(_ context.Context, c *conn, req *kmsg.SASLHandshakeRequest) kmsg.Response {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.SupportedMechanisms = []string{mechanismPlain, mechanismBearer, string(scram.SHA256), string(scram.SHA512)}
	switch {
	case !c.login.bySASL:
		resp.ErrorCode, resp.SupportedMechanisms = codeIllegalSASLState, nil
	case !slices.Contains(resp.SupportedMechanisms, req.Mechanism):
		resp.ErrorCode = codeUnsupportedMechanism
	default:
		c.login.handshake(req.Mechanism, req.Version)
	}
	return resp
}

// SaslAuthenticate checks the credentials, and tells how long they last. After a failure the connection closes.
func handleSASLAuthenticate(_ context.Context, c *conn, req *kmsg.SASLAuthenticateRequest) kmsg.Response {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	if c.login.state != loginBeforeAuthenticate {
		resp.ErrorCode, resp.ErrorMessage, c.refusal = codeIllegalSASLState, new("SaslHandshake must come first"), errNotLoggedIn
		return resp
	}
	reply, err := c.logIn(string(req.SASLAuthBytes))
	resp.SASLAuthBytes, c.refusal = []byte(reply), err
	switch {
	case errors.Is(c.refusal, auth.ErrUnavailable):
		return noAnswer{resp} // clients take a failed authentication as final
	case c.refusal != nil:
		resp.ErrorCode, resp.ErrorMessage = codeSASLFailed, new("Failed to authenticate: "+c.refusal.Error())
	case !c.login.identity.Expires.IsZero():
		resp.SessionLifetimeMillis = max(1, time.Until(c.login.identity.Expires).Milliseconds())
	}
	return resp
}

// rawLogin is SaslAuthenticate for the oldest clients: a frame with the reply, which may be empty, says that it has succeeded.
func (c *conn) rawLogin(message []byte, a *answer) error {
	reply, err := c.logIn(string(message))
	c.refusal = err
	if err == nil {
		a.buf = append(append(a.buf, 0, 0, 0, 0), reply...)
	}
	return nil
}

// logIn takes one message of the client's.
func (c *conn) logIn(message string) (reply string, _ error) {
	switch mechanism := c.login.mechanism; {
	case mechanism == mechanismPlain || mechanism == mechanismBearer:
		return "", c.endLogin(c.identifyBy(mechanism, message))
	case c.login.exchange == nil:
		return c.beginSCRAM(scram.Mechanism(mechanism), message)
	}
	reply, err := c.login.exchange.Finish(message)
	var id auth.Identity
	if a := c.front.core.Options.Authenticator; a != nil {
		id, err = a.AfterSCRAM(c.login.exchange.User, err)
	}
	return reply, c.endLogin(id, err)
}

// beginSCRAM needs a stored user even without authentication in the broker, since the client demands the server's proof.
func (c *conn) beginSCRAM(mechanism scram.Mechanism, message string) (string, error) {
	exchange, err := scram.Begin(message)
	if err != nil {
		return "", c.endLogin(auth.Identity{}, err)
	}
	credential, err := c.front.core.Catalog.Access.Credential(c.ctx, exchange.User, mechanism)
	if err != nil {
		return "", c.endLogin(auth.Identity{}, fmt.Errorf("%w: %w", auth.ErrUnavailable, err))
	}
	c.login.exchange = exchange
	return exchange.Challenge(credential), nil
}

func (c *conn) identifyBy(mechanism, message string) (auth.Identity, error) {
	credentials, err := credentialsIn(mechanism, message)
	if err != nil {
		return auth.Identity{}, err
	}
	id, err := c.identify(credentials)
	if actsAs := authorizationID(mechanism, message); err == nil && actsAs != "" && id.Role != "" && actsAs != id.Role {
		err = scram.ErrOtherUser
	}
	return id, err
}

// authorizationID returns whom the client wants to act as, if that is not itself. Some clients repeat their user name there,
// which beside a token is not the role.
func authorizationID(mechanism, message string) string {
	if mechanism == mechanismBearer {
		header, _, _ := strings.Cut(message, "\x01")
		_, name, _ := strings.Cut(strings.TrimSuffix(header, ","), ",a=")
		return scram.Unescape(name)
	}
	if fields := strings.Split(message, "\x00"); fields[0] != fields[1] {
		return fields[0]
	}
	return ""
}

// credentialsIn reads the message of RFC 4616 or RFC 7628. A password is a token if it begins with "token:", as with Pulsar's
// plugin for Kafka, or has the form of one.
func credentialsIn(mechanism, message string) (auth.Credentials, error) {
	if mechanism == mechanismBearer {
		for field := range strings.SplitSeq(message, "\x01") {
			if scheme, token, _ := strings.Cut(field, " "); strings.EqualFold(scheme, "auth=Bearer") {
				return auth.Credentials{Method: auth.MethodToken, Data: strings.TrimSpace(token)}, nil
			}
		}
		return auth.Credentials{}, errBadSASL
	}
	fields := strings.Split(message, "\x00")
	if len(fields) != 3 {
		return auth.Credentials{}, errBadSASL
	}
	if token, ok := strings.CutPrefix(fields[2], "token:"); ok || strings.HasPrefix(token, "eyJ") && strings.Count(token, ".") == 2 {
		return auth.Credentials{Method: auth.MethodToken, Data: token}, nil
	}
	return auth.Credentials{Method: auth.MethodBasic, Data: fields[1] + ":" + fields[2]}, nil
}

// logsInForSize starts the login of a listener without SASL, and reports true, if the next frame is larger than the limit before
// the login allows. A producer may send its first batch without any request before it that needs a login.
func (c *conn) logsInForSize(data []byte) bool {
	if c.busy || c.ending != nil || c.login.state != loginByCertificate || len(data) < 4 ||
		binary.BigEndian.Uint32(data) <= maxBeforeLogin {
		return false
	}
	c.logInByCertificate()
	return true
}
