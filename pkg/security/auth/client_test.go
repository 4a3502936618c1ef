package auth

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// roleAt returns the role that a broker sees in a client, or the client's error.
func roleAt(a *Authenticator, c Client) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, err := a.Request(r)
		if err != nil {
			w.WriteHeader(http.StatusUnauthorized)
		}
		io.WriteString(w, id.Role)
	}))
	defer s.Close()
	client := http.Client{Transport: c.Transport(s.Client().Transport, func(origin string) bool { return origin == s.URL })}
	resp, err := client.Get(s.URL)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	return string(must(io.ReadAll(resp.Body)))
}

func TestClientPlugins(t *testing.T) {
	a, token := withProviders(Options{}), tokenOf("alice").Data
	for _, c := range [][3]string{
		{"org.apache.pulsar.client.impl.auth.AuthenticationToken", token, "alice"},
		{"AuthenticationToken", "token:" + token, "alice"},
		{"AuthenticationToken", `{"token":"` + token + `"}`, "alice"},
		{"AuthenticationBasic", `{"userId":"alice","password":"123456"}`, "alice"},
		{"AuthenticationBasic", "userId:alice,password:123456", "alice"},
		{"AuthenticationToken", "wrong", "brokerClientAuthenticationParameters must be valid"},
		{"", "", "set brokerClientAuthenticationPlugin"},
	} {
		if got := roleAt(a, must(NewClient(c[0], c[1]))); !strings.Contains(got, c[2]) {
			t.Errorf("%q: %s", c, got)
		}
	}
	path := file(t, []byte(token))
	c := must(NewClient("AuthenticationToken", "file://"+path))
	os.WriteFile(path, []byte(tokenOf("bob").Data+"\n"), 0o600)
	if got := roleAt(a, c); got != "bob" {
		t.Errorf("after the file was replaced: %s", got)
	}
}

func TestClientCredentialsGrant(t *testing.T) {
	s := newIssuer(t)
	a, key := must(New(Options{Providers: []Provider{must(NewOpenID(s.options()))}})), file(t,
		[]byte(`{"client_id":"alice","client_secret":"s3&cret"}`))
	c := must(NewClient("AuthenticationOAuth2",
		fmt.Sprintf(`{"issuerUrl":%q,"privateKey":%q,"audience":"us","trustCertsFilePath":%q}`, s.URL, key, s.trust)))
	for range 2 {
		if got := roleAt(a, c); got != "alice" || s.calls.Load() != 4 {
			t.Errorf("%s after %d calls, want two of each side", got, s.calls.Load())
		}
	}
	os.WriteFile(key, []byte(`{"client_id":"alice","client_secret":"PLANTED"}`), 0o600)
	roleAt(withProviders(Options{}), c) // a refused token is not used again
	if got := roleAt(a, c); !strings.Contains(got, "/token answers 401") || strings.Contains(got, "PLANTED") {
		t.Error(got)
	}
}
