package brokerd

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/certs"
)

// openAuthentication reads the keys that check clients, and the credentials for other brokers.
func (s *server) openAuthentication() (err error) {
	s.credentials, err = s.readCredentials()
	if err != nil {
		if s.conf.Authentication.Enabled {
			return err
		}
		s.log.Warn("other brokers are called without credentials", "error", err)
	}
	if !s.conf.Authentication.Enabled {
		return nil
	}
	s.authenticator, err = s.newAuthenticator()
	if err != nil {
		return err
	}
	for _, warning := range s.authenticationWarnings() {
		s.log.Warn(warning)
	}
	return nil
}

func (s *server) newAuthenticator() (*auth.Authenticator, error) {
	a := s.conf.Authentication
	a.Providers.OpenID.Logger, a.Providers.OpenID.Kubernetes = s.log, auth.InPod()
	a.Providers.MultiRoles = s.conf.Authorization.MultiRoles()
	for _, class := range a.Classes {
		p, err := auth.NewProvider(class, a.Providers)
		if err != nil {
			return nil, err
		}
		a.Options.Providers = append(a.Options.Providers, p)
	}
	a.Options.RefreshCheck = cmp.Or(time.Duration(a.RefreshSeconds)*time.Second, math.MaxInt64)
	a.Options.NoAuthorization = !s.conf.Options.Authorization.Enabled
	authenticator, err := auth.New(a.Options)
	if err == nil && a.Providers.OpenID.SignIn.ClientID != "" && authenticator.SignIn() == nil {
		return nil, errors.New("openIDLoginClientId needs AuthenticationProviderOpenID in authenticationProviders")
	}
	return authenticator, err
}

// readCredentials does not depend on authenticationEnabled, so that it can be turned on broker by broker.
func (s *server) readCredentials() (auth.Client, error) {
	if s.standalone() {
		return auth.Client{}, nil
	}
	c, err := auth.NewClient(s.conf.Authentication.ClientPlugin, s.conf.Authentication.ClientParameters)
	if c.Method() == auth.MethodTLS && !s.conf.CallsByTLS() {
		return auth.Client{},
			errors.New("brokerClientAuthenticationPlugin: AuthenticationTls needs brokerClientTlsEnabled=true and webServicePortTls")
	}
	return c, err
}

func (s *server) authenticationWarnings() (all []string) {
	if t := s.conf.Authentication.Providers.Token; t.SecretKey != "" && t.PublicKey != "" {
		all = append(all, "tokenPublicKey is not used, because tokenSecretKey is set")
	}
	switch {
	case s.standalone():
	case s.credentials.Method() == "" && s.peerFiles().CertFile == "":
		all = append(all, "without brokerClientAuthenticationPlugin, requests that need several brokers fail, such as the stats of "+
			"a partitioned topic")
	case s.credentials.Method() != "" && !s.conf.CallsByTLS():
		all = append(all, "without brokerClientTlsEnabled, this broker sends its credentials unencrypted to any member of the gossip")
	}
	return all
}

func (s *server) peerFiles() certs.Options { return s.filesWith(s.credentials) }

// filesWith prefers the certificate of AuthenticationTls to that of the brokerClient settings.
func (s *server) filesWith(c auth.Client) certs.Options {
	o := s.conf.TLS.Client.Options()
	if c.CertFile != "" {
		o.CertFile, o.KeyFile, o.DecodePair = c.CertFile, c.KeyFile, nil
	}
	return o
}

// addCredentials makes the client that calls other brokers prove this one's role.
func (s *server) addCredentials(brokers func() []ownership.Member) {
	s.peers.Transport = s.credentials.Transport(s.peers.Transport, func(origin string) bool {
		return slices.ContainsFunc(brokers(), func(m ownership.Member) bool { return m.Web().For(s.conf.CallsByTLS()) == origin })
	})
}
