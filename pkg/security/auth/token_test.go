package auth

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func dataURL(b []byte) string     { return "data:;base64," + base64.StdEncoding.EncodeToString(b) }
func recorded(name string) []byte { return must(os.ReadFile("testdata/" + name)) }
func in(d time.Duration) int64    { return time.Now().Add(d).Unix() }

func file(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "a file")
	must(0, os.WriteFile(path, content, 0o600))
	return path
}

const secretKey = "testdata/HS256.key"

func sign(claims Claims) string { return must(must(ReadSecretKey(secretKey)).Sign("", claims, nil)) }

// expect wants the role alice, or the error.
func expect(t *testing.T, what string, p Provider, data string, want error) {
	t.Helper()
	who, err := p.Authenticate(t.Context(), Credentials{Data: data})
	if !errors.Is(err, want) || (who.Role == "alice") != (want == nil) {
		t.Errorf("%s: role %q and %v, want %v", what, who.Role, err, want)
	}
}

func TestKeysAndTokensOfPulsar(t *testing.T) {
	expect(t, "HS256", must(NewToken(TokenOptions{SecretKey: secretKey})), string(recorded("HS256.jwt")), nil)
	if ours := sign(Claims{"sub": "alice"}); ours+"\n" != string(recorded("HS256.jwt")) {
		t.Errorf("Pulsar signs otherwise than %s", ours)
	}
	ec := must(NewToken(TokenOptions{PublicKey: "testdata/ES256.key", PublicAlg: "ES256"}))
	expect(t, "ES256", ec, string(recorded("ES256.jwt")), nil)
	expect(t, "signed here", ec, must(must(ReadPrivateKey("testdata/ES256.priv")).Sign("", Claims{"sub": "alice"}, nil)), nil)
}

func encodingsOfPublicKey() [][]byte {
	der := recorded("RS256.key")
	pkcs1 := x509.MarshalPKCS1PublicKey(must(x509.ParsePKIXPublicKey(der)).(*rsa.PublicKey))
	return [][]byte{
		der, base64.StdEncoding.AppendEncode(nil, der),
		pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "RSA PUBLIC KEY", Bytes: pkcs1}),
	}
}

func TestKeyNotations(t *testing.T) {
	for _, key := range encodingsOfPublicKey() {
		path, text := file(t, key), base64.StdEncoding.EncodeToString(key)
		for _, source := range []string{
			path, "file:" + path, "file://" + path, "file://" + strings.ReplaceAll(path, " ", "%20"),
			text, "data:;base64," + text, "data:application/x-pem-file;base64," + text,
		} {
			expect(t, source, must(NewToken(TokenOptions{PublicKey: source})), string(recorded("RS256.jwt")), nil)
		}
	}
}

func TestAlgorithmNoneIsRefused(t *testing.T) {
	encode := base64.RawURLEncoding.EncodeToString
	for _, o := range []TokenOptions{{SecretKey: secretKey}, {PublicKey: "testdata/RS256.key"}, {PublicKey: "testdata/ES256.key"}} {
		for _, header := range []string{`{"alg":"none"}`, `{"alg":"NoNe"}`, `{"alg":""}`, `{}`} {
			expect(t, header, must(NewToken(o)), encode([]byte(header))+"."+encode([]byte(`{"sub":"alice"}`))+".", errAlgorithm)
		}
	}
}

func TestPublicKeyIsNoSecretKey(t *testing.T) {
	for _, key := range encodingsOfPublicKey() {
		forged := must(Key{key, hmacTable}.Sign("HS256", Claims{"sub": "alice"}, nil))
		expect(t, "HS256 by the public key", must(NewToken(TokenOptions{PublicKey: dataURL(key)})), forged, errAlgorithm)
		if _, err := NewToken(TokenOptions{SecretKey: dataURL(key)}); err == nil {
			t.Error("a public key is taken as tokenSecretKey")
		}
	}
}

func TestTokenClaims(t *testing.T) {
	good := sign(Claims{"sub": "alice"})
	unsigned := good[:strings.LastIndex(good, ".")+1]
	for name, c := range map[string]struct {
		o     TokenOptions
		token string
		want  error
	}{
		"empty":               {token: " ", want: errNoToken},
		"no JWT":              {token: "a.b.c", want: errMalformed},
		"no signature":        {token: unsigned, want: errSignature},
		"another's signature": {token: unsigned + strings.Split(sign(Claims{"sub": "bob"}), ".")[2], want: errSignature},
		"expired":             {token: sign(Claims{"sub": "alice", "exp": in(-time.Second)}), want: ErrExpired},
		"exp 0":               {token: sign(Claims{"sub": "alice", "exp": 0}), want: ErrExpired},
		"exp as text":         {token: sign(Claims{"sub": "alice", "exp": "never"}), want: errMalformed},
		"early":               {token: sign(Claims{"sub": "alice", "nbf": in(time.Hour)}), want: errNotYet},
		"skew": {
			TokenOptions{AllowedClockSkew: time.Hour}, sign(Claims{"sub": "alice", "exp": in(-time.Minute), "nbf": in(time.Minute)}), nil,
		},
		"role claim":  {TokenOptions{AuthClaim: "roles"}, sign(Claims{"sub": "bob", "roles": []string{"alice", "bob"}}), nil},
		"audience":    {TokenOptions{Audience: "us"}, sign(Claims{"sub": "alice", "aud": []string{"them", "us"}}), nil},
		"no audience": {TokenOptions{Audience: "us"}, good, errAudience},
		"audience claim": {
			TokenOptions{Audience: "us", AudienceClaim: "to"}, sign(Claims{"sub": "alice", "aud": "us", "to": "them"}), errAudience,
		},
	} {
		c.o.SecretKey = secretKey
		expect(t, name, must(NewToken(c.o)), c.token, c.want)
	}
}
