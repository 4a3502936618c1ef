package contexts

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"geminga/pkg/security/certs"
)

func read(t *testing.T, text string) (Context, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return ReadClientConf(path)
}

func TestClientConfAsPeopleSaveIt(t *testing.T) {
	const clean = "webServiceUrl=https://a:8443\n# a comment\nauthPlugin=" + pluginPackage +
		"AuthenticationToken\nauthParams=token:s3cret\ntlsTrustCertsFilePath=/zoë/ca.pem\n"
	want := Context{URL: "https://a:8443", CAFile: "/zoë/ca.pem", Credentials: Token("s3cret")}
	wide := []byte{0xFF, 0xFE}
	for _, unit := range utf16.Encode([]rune(clean)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, text := range map[string]string{
		"clean": clean, "mark and CRLF": "\uFEFF" + strings.ReplaceAll(clean, "\n", "\r\n"), "UTF-16": string(wide),
		"no last newline": strings.TrimSpace(clean),
		"Latin-1":         strings.ReplaceAll(clean, "ë", "\xeb"),
		"spaces":          strings.NewReplacer("=", " = ", "\n", " \t\n  ").Replace(clean),
		"colons":          strings.ReplaceAll(clean, "=", ": "), "quotes": strings.Replace(clean, "token:s3cret", `"token:s3cret"`, 1),
		"stored by Java":  strings.NewReplacer(":", `\:`, "ë", `\u00EB`).Replace(clean),
		"continued":       strings.Replace(clean, "s3", "s3\\\n   ", 1),
		"appended":        "webServiceUrl=http://localhost:8080/\nauthPlugin=\n" + clean,
		"a token in JSON": strings.Replace(clean, "token:s3cret", `{"token":"s3cret"}`, 1),
	} {
		if got, err := read(t, text); got != want || err != nil {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestFaultsAreNamedAndSecretsAreNot(t *testing.T) {
	const url = "webServiceUrl=http://a\n"
	for text, words := range map[string]string{
		"":                                      "no webServiceUrl",
		"webServiceUrl=a:8080":                  "not a URL of the form",
		"webServiceUrl=http://a:8080 # mine":    "not a URL of the form",
		"webServiceUrl=pulsar://a:6650":         "is a service URL",
		"webServiceUrl=http://me:s3cret@a:8080": "must not contain a user",
		url + "useKeyStoreTls=true":             "PEM",
		url + "tlsAllowInsecureConnection=no":   "true or false",
		url + "authPlugin=x.AuthenticationOAuth2\nauthParams=s3cret": "not supported",
		url + "authPlugin=AuthenticationBasic\nauthParams=s3cret":    "userId",
		url + "authParams=token:s3cret":                              "authPlugin",
		url + `tlsKeyFilePath=C:\users\me`:                           "backslash",
	} {
		if _, err := read(t, text); err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v, want %q", text, err, words)
		}
	}
	_, err := TokenFile("eyJs3cret.b.c").Data()
	all := fmt.Sprintf("%v %+v %#v", err, Context{Credentials: Token("s3cret")}, Context{Credentials: Password("me", "s3cret")})
	if strings.Contains(all, "s3cret") {
		t.Error(all)
	}
}

func TestSeveralHosts(t *testing.T) {
	got, err := Context{ServiceURL: "pulsar+ssl://a,b:1;[::1]:2, pulsar+ssl://c/"}.ServiceURLs()
	want := []string{"pulsar+ssl://a:6651", "pulsar+ssl://b:1", "pulsar+ssl://[::1]:2", "pulsar+ssl://c:6651"}
	if !slices.Equal(got, want) || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := (Context{URL: "https://a,http://b"}).AdminURLs(); err == nil {
		t.Errorf("mixed schemes give %q", got)
	}
}

func TestStoreKeepsContextsToItsOwner(t *testing.T) {
	s := Store{Dir: filepath.Join(t.TempDir(), "contexts")}
	for _, want := range []Context{
		{URL: "http://a", Credentials: TokenFile(`/a b/100%\ü`), Namespace: "a/b", AnyHostName: true},
		{URL: "http://a", CertFile: "/c,d", KeyFile: "/k", Insecure: true},
		{URL: "http://a", ServiceURL: "pulsar://a", Credentials: Password("me", " \"${x}\\\n")},
	} {
		if err := s.Save("c", want); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Load("c"); got != want || err != nil {
			t.Errorf("%+v comes back as %+v, %v", want, got, err)
		}
	}
	c, _ := s.Load("c")
	for path, open := range map[string]os.FileMode{s.Dir: 0o755, filepath.Join(s.Dir, "c.conf"): 0o644} {
		if info, err := os.Stat(path); err != nil || info.Mode()&0o077 != 0 || s.Exposed("c", c) {
			t.Errorf("%s is open to others: %v", path, err)
		}
		os.Chmod(path, open)
	}
	if !s.Exposed("c", c) {
		t.Error("a password that all can read is not noticed")
	}
	if s.Save("../c", c) == nil || s.Use("d") == nil || s.Use("c") != nil || s.Delete("c") != nil {
		t.Error("names are not checked")
	}
	if current, err := s.Current(); current != "" || err != nil {
		t.Errorf("the deleted context is current: %q, %v", current, err)
	}
}

func TestAnyHostNameStillChecksTheSigner(t *testing.T) {
	issue := func() certs.Options {
		ca, _ := certs.NewCA("ca", 0)
		files, err := ca.IssueFiles(t.TempDir(), certs.Request{Name: "broker", Hosts: []string{"broker"}})
		if err != nil {
			t.Fatal(err)
		}
		return files
	}
	ours, theirs := issue(), issue()
	pair, _ := tls.LoadX509KeyPair(ours.CertFile, ours.KeyFile)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for c, want := range map[Context]bool{
		{CAFile: ours.TrustFile}: false, {CAFile: ours.TrustFile, AnyHostName: true}: true,
		{CAFile: theirs.TrustFile, AnyHostName: true}: false, {CAFile: theirs.TrustFile, Insecure: true}: true,
	} {
		served := make(chan net.Conn)
		go func() {
			conn, _ := l.Accept()
			conn.(*tls.Conn).Handshake()
			served <- conn
		}()
		config, _ := c.TLS()
		conn, err := tls.Dial("tcp", l.Addr().String(), config)
		(<-served).Close()
		if err == nil {
			conn.Close()
		}
		if (err == nil) != want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
