package auth

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net/http/httptest"
	"testing"
	"time"
)

func withProviders(o Options) *Authenticator {
	o.Providers = []Provider{
		NewTLS(), must(NewToken(TokenOptions{SecretKey: secretKey})), must(NewBasic("data:,alice:q7dhTWd8A40Yw")),
	}
	o.ProxyRoles = []string{"proxy", "proxy2"}
	return must(New(o))
}

func tokenOf(role string) Credentials {
	return Credentials{Method: MethodToken, Data: sign(Claims{"sub": role})}
}

func certificateOf(role string, left time.Duration) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: role}, NotAfter: time.Now().Add(left)}
}

func TestConnect(t *testing.T) {
	guests, forward := Options{AnonymousRole: "guest"}, Options{AuthenticateOriginalAuthData: true}
	for name, c := range map[string]struct {
		o        Options
		peer     Credentials
		original Original
		want     any // role/original, or an error
	}{
		"nothing":                    {want: ErrNoCredentials},
		"anonymous":                  {o: guests, want: "guest/"},
		"bad token is not anonymous": {o: guests, peer: Credentials{Method: MethodToken, Data: "x"}, want: errMalformed},
		"blank role":                 {peer: tokenOf(" "), want: errNoRole},
		"certificate": {
			peer: Credentials{Method: MethodTLS, Certificate: certificateOf("alice", time.Hour)}, want: "alice/",
		},
		"old certificate": {
			peer: Credentials{Method: MethodTLS, Certificate: certificateOf("alice", -time.Hour)}, want: ErrExpired,
		},
		"no certificate":        {peer: Credentials{Method: MethodTLS, Data: "alice"}, want: errNoCertificate},
		"proxy":                 {Options{}, tokenOf("proxy"), Original{Role: "alice"}, "proxy/alice"},
		"proxy alone":           {Options{}, tokenOf("proxy"), Original{}, ErrInvalidRoles},
		"proxy for a proxy":     {Options{}, tokenOf("proxy"), Original{Role: "proxy2"}, ErrInvalidRoles},
		"no proxy":              {Options{}, tokenOf("bob"), Original{Role: "alice"}, ErrInvalidRoles},
		"anonymous proxy":       {guests, Credentials{}, Original{Role: "alice"}, ErrInvalidRoles},
		"without authorization": {Options{NoAuthorization: true}, tokenOf("bob"), Original{Role: "alice"}, "bob/alice"},
		"forwarded credentials decide": {
			forward, tokenOf("proxy"), Original{Role: "root", Credentials: tokenOf("alice")}, "proxy/alice",
		},
		"not forwarded":                 {forward, tokenOf("proxy"), Original{Role: "root"}, ErrNotForwarded},
		"WebSocket proxy":               {forward, tokenOf("proxy"), Original{Role: webSocketPrincipal}, "proxy/"},
		"WebSocket proxy, another role": {Options{}, tokenOf("bob"), Original{Role: webSocketPrincipal}, "bob/"},
		"WebSocket proxy, no token":     {forward, Credentials{}, Original{Role: webSocketPrincipal}, ErrNoCredentials},
		"client named like it": {
			Options{}, tokenOf("proxy"), Original{Role: webSocketPrincipal, Relayed: true}, "proxy/" + webSocketPrincipal,
		},
		"client with a token like it": {
			forward, tokenOf("proxy"), Original{
				Role: webSocketPrincipal, Credentials: tokenOf(webSocketPrincipal),
			}, "proxy/" + webSocketPrincipal,
		},
	} {
		id, err := withProviders(c.o).Connect(t.Context(), c.peer, c.original)
		checkIdentity(t, name, id, err, c.want)
	}
}

func checkIdentity(t *testing.T, name string, id Identity, err error, want any) {
	t.Helper()
	if wantErr, _ := want.(error); !errors.Is(err, wantErr) || err == nil && id.Role+"/"+id.Original != want {
		t.Errorf("%s: %+v, %v; want %v", name, id, err, want)
	}
}

func TestRequest(t *testing.T) {
	chain := []*x509.Certificate{certificateOf("carol", time.Hour)}
	alice, proxy := "Bearer "+tokenOf("alice").Data, "bearer "+tokenOf("proxy").Data
	verified := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{chain}}
	for name, c := range map[string]struct {
		anonymous, header, method, original string
		tls                                 *tls.ConnectionState
		want                                any
	}{
		"nothing":                       {want: ErrNoCredentials},
		"token":                         {header: alice, want: "alice/"},
		"basic":                         {header: "Basic YWxpY2U6MTIzNDU2", want: "alice/"},
		"first provider":                {tls: verified, header: alice, want: "carol/"},
		"named method":                  {tls: verified, header: alice, method: "token", want: "alice/"},
		"unverified certificate":        {tls: &tls.ConnectionState{PeerCertificates: chain}, want: ErrNoCredentials},
		"anonymous":                     {anonymous: "guest", header: "Bearer x", want: "guest/"},
		"named method is not anonymous": {anonymous: "guest", header: "Bearer x", method: "token", want: errMalformed},
		"proxy":                         {header: proxy, original: "alice", want: "proxy/alice"},
		"proxy alone":                   {header: proxy, want: ErrInvalidRoles},
		"proxy for itself":              {header: proxy, original: "proxy", want: ErrInvalidRoles},
		"header passed on":              {header: alice, original: "alice", want: "alice/"},
		"no proxy":                      {header: alice, original: "root", want: ErrInvalidRoles},
	} {
		r := httptest.NewRequest("GET", "/", nil)
		r.TLS, r.Header = c.tls, map[string][]string{
			"Authorization": {c.header}, headerMethod: {c.method}, headerOriginal: {c.original},
		}
		id, err := withProviders(Options{AnonymousRole: c.anonymous}).Request(r)
		checkIdentity(t, name, id, err, c.want)
	}
}
