package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/sys/textfile"
)

// oauth2Grant gets tokens by the client credentials grant, and keeps each for nine tenths of its life.
type oauth2Grant struct {
	parameters map[string]string
	issuer     issuerClient
	turn       chan struct{} // a lock, held to read or fetch the token
	token      atomic.Pointer[grantedToken]
}

type grantedToken struct {
	header string
	renew  time.Time
}

func oauth2Client(parameters string) (Client, error) {
	values, err := parseParameters(parameters, "issuerUrl", "privateKey")
	if err != nil {
		return Client{}, err
	}
	if kind := values["type"]; kind != "" && kind != "client_credentials" {
		return Client{}, errors.New("type must be client_credentials")
	}
	g := &oauth2Grant{parameters: values, turn: make(chan struct{}, 1), issuer: issuerClient{
		trustFile: values["trustCertsFilePath"], allowHTTP: strings.HasPrefix(values["issuerUrl"], "http://"),
		connectTimeout: 10 * time.Second, readTimeout: 30 * time.Second,
	}}
	if err := g.issuer.checkURL(values["issuerUrl"]); err != nil {
		return Client{}, fmt.Errorf("issuerUrl: %w", err)
	}
	if _, err := g.issuer.httpClient(); err != nil {
		return Client{}, fmt.Errorf("trustCertsFilePath: %w", err)
	}
	_, err = g.form()
	return Client{method: MethodToken, header: g.header, forget: func() { g.token.Store(nil) }}, err
}

func (g *oauth2Grant) form() (url.Values, error) {
	content, err := readSource(g.parameters["privateKey"])
	if err != nil {
		return nil, fmt.Errorf("privateKey: %w", err)
	}
	key, err := parseParameters(string(textfile.Clean(content)), "client_id", "client_secret")
	if err != nil {
		return nil, fmt.Errorf("privateKey: %w", err)
	}
	form := url.Values{
		"grant_type": {"client_credentials"}, "client_id": {key["client_id"]}, "client_secret": {key["client_secret"]},
	}
	for _, name := range []string{"audience", "scope"} {
		if value := g.parameters[name]; value != "" {
			form.Set(name, value)
		}
	}
	return form, nil
}

func (g *oauth2Grant) header(ctx context.Context) (_ string, err error) {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	token := g.token.Load()
	if token == nil || !time.Now().Before(token.renew) {
		if token, err = g.fetch(ctx); err != nil {
			return "", err
		}
		g.token.Store(token)
	}
	return token.header, nil
}

func (g *oauth2Grant) fetch(ctx context.Context) (*grantedToken, error) {
	form, err := g.form()
	if err != nil {
		return nil, err
	}
	d, err := g.issuer.discover(ctx, g.parameters["issuerUrl"])
	if err != nil {
		return nil, err
	}
	var answer struct {
		Token   string      `json:"access_token"`
		Seconds json.Number `json:"expires_in"` // some issuers quote it
	}
	asked := time.Now()
	if err := g.issuer.call(ctx, d.TokenEndpoint, form, &answer); err != nil {
		return nil, fmt.Errorf("token_endpoint: %w", err)
	}
	life := time.Minute
	if seconds, err := answer.Seconds.Int64(); err == nil {
		life = time.Duration(min(seconds, 24*60*60)) * time.Second
	}
	header, err := bearer(answer.Token)
	return &grantedToken{header, asked.Add(life - life/10)}, err
}
