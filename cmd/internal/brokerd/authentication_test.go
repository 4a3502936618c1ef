package brokerd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"geminga/cmd/internal/brokerconf"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/observe/telemetry"
	"geminga/pkg/security/certs"
)

// authenticating opens the authentication of a broker, and returns all that it has said and would show of its settings.
func authenticating(t *testing.T, file string, args ...string) (s *server, said string, _ error) {
	path := filepath.Join(t.TempDir(), "broker.conf")
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	c, set, _, report, err := brokerconf.Parse("test", append(args, "--conf", path))
	var out strings.Builder
	report.Log(slog.New(slog.NewTextHandler(&out, nil)), "brokerd")
	if err == nil {
		set.Print(&out)
		fmt.Fprint(&out, set.Values())
		s = &server{conf: c, log: slog.New(slog.NewTextHandler(&out, nil))}
		err = s.openAuthentication()
	}
	return s, fmt.Sprint(err, out.String()), err
}

func TestBadAuthenticationSettings(t *testing.T) {
	const provider, client = "authenticationProviders=AuthenticationProvider", "brokerClientAuthenticationPlugin=Authentication"
	const parameters = " brokerClientAuthenticationParameters="
	for sets, want := range map[string]string{
		"":                "authenticationProviders is empty",
		provider + "Sasl": "is none of",
		provider + "Tls anonymousUserRole=a proxyRoles=a": "among proxyRoles",
		provider + "Token":                         "needs tokenSecretKey",
		provider + "Token tokenSecretKey=PLANTED!": "tokenSecretKey: no such file",
		provider + "Token tokenSecretKey=/PLANTED/a/missing/file/whose/path/is/long/and/valid/as/base64/x": "no such file",
		provider + "Token tokenSecretKey=data:;base64,PLANTED!":                                            "not valid base64",
		provider + "Token tokenSecretKey=data:,PLANTED":                                                    "at least 32",
		provider + "Token tokenSecretKey=file:///dev/zero":                                                 "larger than 4 MiB",
		provider +
			"Token tokenPublicKey=../../../pkg/security/auth/testdata/ES256.key": "tokenPublicAlg: the key is for [ES256]",
		provider + "Token tokenAudienceClaim=aud":                                 "needs tokenAudience",
		provider + "Token my_tokenSecretKey=data:,PLANTED tokenSettingPrefix=my_": "has 7 bytes",
		provider + "Token tokenSecretKey=data:,PLANTED tokenSettingPrefix=my_":    "needs tokenSecretKey",
		provider + "Basic basicAuthConf=data:,alice:PLANTED":                      "line 1",
		provider + "OpenID openIDAllowedTokenIssuers=https://localhost":           "openIDAllowedAudiences",
		provider + "OpenID openIDAllowedTokenIssuers=http://localhost":            "not an https://",
		client + "Athenz": "is none of",
		client + "Token":  "token is empty",
		client + "Token" + parameters + "{PLANTED":         "not valid JSON",
		client + "Basic" + parameters + "password:PLANTED": "userId is missing",
		client + "Tls" + parameters +
			"tlsCertFile:a,tlsKeyFile:b": "needs brokerClientTlsEnabled",
		client + "OAuth2" + parameters + `{"issuerUrl":"https://localhost","privateKey":"data:,PLANTED"}`: "client_id is missing",
	} {
		file := strings.ReplaceAll(sets, " ", "\n")
		if _, said, err := authenticating(t, "authenticationEnabled=true\n"+file); !strings.Contains(fmt.Sprint(err), want) ||
			strings.Contains(said, "PLANTED") {
			t.Errorf("%s: %v; shows the secret: %t", sets, err, strings.Contains(said, "PLANTED"))
		}
		if _, _, err := authenticating(t, file); err != nil {
			t.Errorf("%s, with authentication off: %v", sets, err)
		}
	}
}

func TestSecretSettingsAreNeverShown(t *testing.T) {
	for name := range strings.FieldsSeq(
		`tokenSecretKey basicAuthConf brokerClientAuthenticationParameters gossipSecretKey tlsKeyStorePassword
		tlsTrustStorePassword brokerClientTlsKeyStorePassword brokerClientTlsTrustStorePassword bookkeeperClientAuthenticationParameters
		managedLedgerPassword sslFactoryPluginParams brokerClientSslFactoryPluginParams s3ManagedLedgerOffloadCredentialSecret`) {
		for _, given := range [][]string{
			{name + "=PLANTED"}, {name + "x=PLANTED"}, {name + " PLANTED"}, {name + ": PLANTED=="}, {name + "=\nPLANTED=="},
			{name + ": PLANTED=", "--strict-config"}, {"", "--set", name + "=PLANTED"}, {"", "--set", name + ":PLANTED"},
			{"", name + "=PLANTED"}, {"", "--set", name, "PLANTED"}, {"", "--set", name + "=", "PLANTED"},
		} {
			if _, said, _ := authenticating(t, given[0], given[1:]...); strings.Contains(said, "PLANTED") {
				t.Errorf("%q shows the secret", given)
			}
		}
	}
}

// A token and a certificate reach only a member of the cluster, and only after its certificate was found to name its host.
func TestCredentialsFollowTheHostCheck(t *testing.T) {
	ca, err1 := certs.NewCA("ours", 0)
	foreign, err2 := certs.NewCA("foreign", 0)
	own, err3 := ca.IssueFiles(t.TempDir(), certs.Request{Name: "broker", Hosts: []string{"127.0.0.1"}})
	tele, err4 := telemetry.New(telemetry.Options{ServiceName: "brokerd"})
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		t.Fatal(err)
	}
	defer tele.Shutdown(context.Background())
	var shown atomic.Int64
	serve := func(ca *certs.CA, host string) string {
		peer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") == "Bearer ours" {
				shown.Add(1)
			}
			if r.URL.RawQuery != "" {
				http.Redirect(w, r, r.URL.RawQuery, http.StatusTemporaryRedirect)
			}
		}))
		t.Cleanup(peer.Close)
		peer.Config.SetKeepAlivesEnabled(false)
		if ca == nil {
			peer.Start()
			return peer.URL
		}
		pair, _ := ca.Issue(certs.Request{Name: "peer", Hosts: []string{host}})
		cert, _ := pair.TLS()
		peer.TLS = &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequestClientCert,
			VerifyConnection: func(c tls.ConnectionState) error {
				shown.Add(int64(len(c.PeerCertificates)))
				return nil
			}}
		peer.StartTLS()
		return peer.URL
	}
	member, stranger, plain := serve(ca, "127.0.0.1"), serve(ca, "127.0.0.1"), serve(nil, "")
	otherHost, otherCA := serve(ca, "other.invalid"), serve(foreign, "127.0.0.1")
	for plugin, parameters := range map[string]string{
		"Token": "ours", "Tls": "tlsCertFile:" + own.CertFile + ",tlsKeyFile:" + own.KeyFile,
	} {
		s, _, err := authenticating(t, strings.Join([]string{
			"webServicePortTls=8443", "tlsCertificateFilePath=" + own.CertFile, "tlsKeyFilePath=" + own.KeyFile,
			"brokerClientTlsEnabled=true", "brokerClientTrustCertsFilePath=" + own.TrustFile, "tlsAllowInsecureConnection=true",
			"brokerClientAuthenticationPlugin=Authentication" + plugin, "brokerClientAuthenticationParameters=" + parameters,
		}, "\n"))
		if err != nil {
			t.Fatal(err)
		}
		s.tele = tele
		if err := s.openTLS(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.close() })
		s.addCredentials(func() []ownership.Member {
			return []ownership.Member{
				{Addresses: ownership.Addresses{WebURLTLS: member, WebURL: plain}},
				{Addresses: ownership.Addresses{WebURLTLS: otherHost}}, {Addresses: ownership.Addresses{WebURLTLS: otherCA}},
			}
		})
		for target, want := range map[string]int64{
			member: 1, otherHost: 0, otherCA: 0, stranger: 0, member + "?" + stranger: 1, member + "?" + plain: 1,
		} {
			resp, err := s.peers.Get(target)
			if err == nil {
				resp.Body.Close()
			}
			if n := shown.Swap(0); n != want || (err == nil) != (target == member) {
				t.Errorf("%s to %s: shown %d times, want %d: %v", plugin, target, n, want, err)
			}
		}
	}
}
