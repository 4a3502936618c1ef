package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/security/auth"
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
	c.aside(func() { c.refusal = c.authenticate(c.ctx, credentials) }, func() { c.ending = c.refusal })
}

// authenticate blocks. Without authentication in the broker, any credentials pass, as they do for Pulsar's clients.
func (c *conn) authenticate(ctx context.Context, credentials auth.Credentials) (err error) {
	var id auth.Identity
	if a := c.front.core.Options.Authenticator; a != nil {
		ctx, cancel := context.WithTimeout(ctx, loginTimeout)
		defer cancel()
		id, err = a.Connect(ctx, credentials, auth.Original{})
	}
	if err == nil {
		err = c.login.accept(id)
	}
	if err != nil {
		c.Warn(ingress.KindAuthentication, "Kafka connection closed: authentication failed", "client", c.clientID, "error", err)
	}
	return err
}

// SaslHandshake chooses the mechanism, at first and again before the credentials expire.
func handleSASLHandshake(_ context.Context, c *conn, req *kmsg.SASLHandshakeRequest) kmsg.Response {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.SupportedMechanisms = []string{mechanismPlain, mechanismBearer}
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
func handleSASLAuthenticate(ctx context.Context, c *conn, req *kmsg.SASLAuthenticateRequest) kmsg.Response {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	if c.login.state != loginBeforeAuthenticate {
		resp.ErrorCode, resp.ErrorMessage, c.refusal = codeIllegalSASLState, new("SaslHandshake must come first"), errNotLoggedIn
		return resp
	}
	c.refusal = c.logIn(ctx, req.SASLAuthBytes)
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

// rawLogin is SaslAuthenticate for the oldest clients: an empty frame says that it has succeeded.
func (c *conn) rawLogin(message []byte, a *answer) error {
	c.refusal = c.logIn(c.ctx, message)
	if c.refusal == nil {
		a.buf = append(a.buf, 0, 0, 0, 0)
	}
	return nil
}

func (c *conn) logIn(ctx context.Context, message []byte) error {
	credentials, err := credentialsIn(c.login.mechanism, string(message))
	if err != nil {
		return err
	}
	return c.authenticate(ctx, credentials)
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
