package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
)

// OpenIDOptions are the settings openID*. Durations have no defaults here.
type OpenIDOptions struct {
	Issuers, Audiences []string
	RoleClaim          string // "": sub
	Leeway             time.Duration
	TrustFile          string // "": the system's CAs
	AllowHTTP          bool

	CacheRefresh, CacheExpiration, KeyIDMissRefresh time.Duration
	ConnectTimeout, ReadTimeout                     time.Duration

	FallbackDiscoveryMode string // "": DISABLED
	Kubernetes            Kubernetes

	Logger *slog.Logger
}

type openIDProvider struct {
	opts     *OpenIDOptions
	issuers  map[string]*keyCache
	fallback *keyCache // nil: none
}

// NewOpenID returns the provider of JWTs whose issuers publish their keys. It fetches nothing before the first token comes.
func NewOpenID(o OpenIDOptions) (_ Provider, err error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	p := &openIDProvider{opts: &o, issuers: map[string]*keyCache{}}
	client := issuerClient{
		trustFile: o.TrustFile, allowHTTP: o.AllowHTTP, connectTimeout: o.ConnectTimeout, readTimeout: o.ReadTimeout,
	}
	if _, err := client.httpClient(); err != nil {
		return nil, fmt.Errorf("openIDTokenIssuerTrustCertsFilePath: %w", err)
	}
	for _, issuer := range o.Issuers {
		if err := client.checkURL(issuer); err != nil {
			return nil, fmt.Errorf("openIDAllowedTokenIssuers: %w", err)
		}
		p.issuers[issuer] = &keyCache{
			opts: &o, fetch: func(ctx context.Context) (*keySet, error) { return client.discoverKeys(ctx, issuer) },
		}
	}
	if o.FallbackDiscoveryMode != "" && o.FallbackDiscoveryMode != "DISABLED" {
		p.fallback, err = kubernetesKeys(&o, client)
		if err != nil {
			return nil, fmt.Errorf("openIDFallbackDiscoveryMode: %w", err)
		}
	}
	if len(o.Audiences) == 0 || len(o.Issuers) == 0 && p.fallback == nil {
		return nil, errors.New(nameOpenID + " needs openIDAllowedTokenIssuers and openIDAllowedAudiences")
	}
	return p, nil
}

func (*openIDProvider) Name() string   { return nameOpenID }
func (*openIDProvider) Method() string { return MethodToken }

func (p *openIDProvider) Authenticate(ctx context.Context, c Credentials) (Principal, error) {
	token, err := parseToken(c.Data)
	if err != nil {
		return Principal{}, err
	}
	key, err := p.keyOf(ctx, token)
	if err != nil {
		return Principal{}, err
	}
	claims, expires, err := key.verify(token, p.opts.Leeway)
	switch {
	case err != nil:
		return Principal{}, err
	case claims["sub"] == nil || claims["iat"] == nil || expires.IsZero():
		return Principal{}, errClaims
	case !slices.ContainsFunc(claims.texts("aud"), func(a string) bool { return slices.Contains(p.opts.Audiences, a) }):
		return Principal{}, errAudience
	}
	return Principal{claims.role(p.opts.RoleClaim), expires}, nil
}

// keyOf uses the unverified token only to choose among the configured issuers: no address in it is ever fetched.
func (p *openIDProvider) keyOf(ctx context.Context, token *jwt.JSONWebToken) (Key, error) {
	var claimed struct {
		Issuer string `json:"iss"`
	}
	if token.UnsafeClaimsWithoutVerification(&claimed) != nil {
		return Key{}, errMalformed
	}
	cache, header := cmp.Or(p.issuers[claimed.Issuer], p.fallback), token.Headers[0]
	if cache == nil || claimed.Issuer == "" {
		return Key{}, errIssuer
	}
	set, err := cache.get(ctx, header.KeyID)
	switch {
	case err != nil:
		return Key{}, err
	case set.issuer != claimed.Issuer:
		return Key{}, errIssuer
	case set.byID[header.KeyID] == nil:
		return Key{}, errKeyID
	}
	for _, key := range set.byID[header.KeyID] {
		if key.Fits(header.Algorithm) == nil {
			return key, nil
		}
	}
	return Key{}, errAlgorithm
}
