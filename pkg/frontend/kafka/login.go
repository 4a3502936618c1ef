package kafka

import (
	"time"

	"geminga/pkg/security/auth"
	"geminga/pkg/security/scram"
)

// loginState is how far a connection has come with its authentication.
//
//	without SASL  loginByCertificate ──first request──▶ loginDone
//	with SASL     loginBeforeHandshake ──SaslHandshake──▶ loginBeforeAuthenticate or loginBeforeRawToken ──▶ loginDone
//
// A client that has logged in by SASL repeats the last two steps before its credentials expire.
type loginState int

const (
	loginByCertificate loginState = iota
	loginBeforeHandshake
	loginBeforeAuthenticate
	loginBeforeRawToken // after SaslHandshake 0, the next frame is the SASL message itself
	loginDone
)

// login is the authentication of one connection. It does no I/O.
type login struct {
	state     loginState
	bySASL    bool            // the listener demands it
	mechanism string          // of the last SaslHandshake
	exchange  *scram.Exchange // between the two rounds of SCRAM
	identity  auth.Identity
	admitted  bool // a login has succeeded; that stays true while the client logs in again
}

func newLogin(bySASL, brokerAuthenticates bool) login {
	switch {
	case bySASL:
		return login{state: loginBeforeHandshake, bySASL: true}
	case brokerAuthenticates:
		return login{state: loginByCertificate}
	}
	return login{state: loginDone, admitted: true}
}

// check returns why a request may not be served now. It is not for the state loginByCertificate.
func (l *login) check(now time.Time) error {
	switch {
	case !l.admitted:
		return errNotLoggedIn
	case !l.identity.Expires.IsZero() && l.identity.Expired(now):
		return auth.ErrExpired
	}
	return nil
}

func (l *login) handshake(mechanism string, version int16) {
	l.mechanism, l.exchange = mechanism, nil
	l.state = loginBeforeAuthenticate
	if version == 0 {
		l.state = loginBeforeRawToken
	}
}

// accept ends a login whose credentials are good.
func (l *login) accept(id auth.Identity) error {
	if l.admitted && id.Role != l.identity.Role {
		return errOtherRole
	}
	l.state, l.identity, l.admitted = loginDone, id, true
	return nil
}
