package objectstore

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

const (
	roleURL     = "http://127.0.0.1:1/role" // answered by the mock
	profileFile = "[default]\naws_access_key_id=of-default\naws_secret_access_key=hush\n" +
		"[p]\naws_access_key_id=of-p\naws_secret_access_key=hush\n"
)

// emptyHome hides the credentials of whoever runs the test, and returns the path of AWS's file in a new home.
func emptyHome(t *testing.T) string {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", roleURL)
	must(t, os.Mkdir(filepath.Join(home, ".aws"), 0o700))
	return filepath.Join(home, ".aws", "credentials")
}

// signedBy writes an object, and returns the access key of the request.
func signedBy(t *testing.T, s *server, store Store) string {
	t.Helper()
	must(t, store.Put(t.Context(), "a", nil))
	requests := s.taken()
	keyID, _ := signer(requests[len(requests)-1])
	return keyID
}

func TestWhereCredentialsComeFrom(t *testing.T) {
	const folder = "a folder in the file's place"
	for name, c := range map[string]struct {
		parameters, file string
		settings         Credentials
		env              []string
		key, wantError   string
	}{
		"profile":                {parameters: "profile=p", file: profileFile, settings: testKey, key: "of-p"},
		"settings":               {file: profileFile, settings: testKey, env: []string{"AWS_ACCESS_KEY_ID=e"}, key: "tester"},
		"environment":            {file: profileFile, env: []string{"AWS_ACCESS_KEY_ID=e", "AWS_SECRET_ACCESS_KEY=hush"}, key: "e"},
		"default profile":        {file: profileFile, key: "of-default"},
		"AWS_PROFILE":            {file: profileFile, env: []string{"AWS_PROFILE=p"}, key: "of-p"},
		"after a broken source":  {file: profileFile, settings: Credentials{Secret: "hush"}, key: "of-default"},
		"nothing":                {},
		"no home":                {env: []string{"HOME="}},
		"closed home":            {env: []string{"HOME=" + os.DevNull}},
		"only other profiles":    {file: "[p]\naws_access_key_id=of-p\naws_secret_access_key=hush"},
		"profile without a key":  {parameters: "profile=open", file: "[open]\nregion=r", settings: testKey},
		"unknown profile":        {parameters: "profile=typo", file: profileFile, wantError: `the profile "typo" in `},
		"profile without a file": {parameters: "profile=p", wantError: "there is no such profile"},
		"unknown AWS_PROFILE":    {file: profileFile, env: []string{"AWS_PROFILE=typo"}, wantError: "there is no such profile"},
		"unreadable file":        {file: folder, wantError: "is a directory"},
		"broken file":            {file: "[default]\nhush\n", wantError: "has a line that is neither"},
		"half a setting":         {settings: Credentials{KeyID: "k"}, wantError: "CredentialSecret: the access key has no secret"},
		"the other half":         {settings: Credentials{Secret: "hush"}, wantError: "the secret has no access key"},
		"half in variables":      {env: []string{"AWS_ACCESS_KEY_ID=e"}, wantError: "AWS_SECRET_ACCESS_KEY: the access key has no secret"},
		"half in the file":       {file: "[default]\naws_secret_access_key=hush", wantError: "must both be set"},
		"role_arn":               {file: "[default]\nrole_arn=r", wantError: "role_arn is not supported"},
		"failing process":        {file: "[default]\ncredential_process=false now", wantError: "credential_process has failed"},
		"refused role":           {settings: Credentials{FromCloud: true}, wantError: "the role of the pod or the machine: 403"},
	} {
		t.Run(name, func(t *testing.T) {
			path := emptyHome(t)
			if c.file == folder {
				must(t, os.Mkdir(path, 0o700))
			} else if c.file != "" {
				must(t, os.WriteFile(path, []byte(c.file), 0o600))
			}
			for _, variable := range c.env {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			s := newServer(func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodPut {
					refuse(w, http.StatusForbidden, "AccessDenied")
				}
			})
			store := s.open(t, c.parameters, c.settings)
			if c.wantError != "" {
				for _, call := range everyCall {
					wantError(t, call(t.Context(), store), c.wantError)
				}
				for _, r := range s.taken() {
					if r.URL.String() != roleURL || !c.settings.FromCloud {
						t.Errorf("%s %s was sent", r.Method, r.URL)
					}
				}
				return
			}
			if got := signedBy(t, s, store); got != c.key {
				t.Errorf("the request is signed by %q", got)
			}
			want := []string{"403", "signed with the key from"}
			if c.key == "" {
				want = []string{"403", "no credentials were found", "the profile"}
			}
			wantError(t, everyCall["list"](t.Context(), store), want...)
		})
	}
}

func TestAKeyIsKeptUntilItExpires(t *testing.T) {
	emptyHome(t)
	for _, hangs := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			var down atomic.Bool
			var issued atomic.Int64
			s := newServer(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.String() != roleURL:
				case down.Load() && hangs:
					<-r.Context().Done()
				case down.Load():
					w.WriteHeader(http.StatusServiceUnavailable)
				default:
					fmt.Fprintf(w, `{"AccessKeyId":"key%d","SecretAccessKey":"hush","Expiration":%q}`, issued.Add(1),
						time.Now().Add(time.Hour).Format(time.RFC3339))
				}
			})
			store := s.open(t, "", Credentials{FromCloud: true})
			after := func(d time.Duration, want string) {
				t.Helper()
				time.Sleep(d)
				began := time.Now()
				if got := signedBy(t, s, store); got != want || time.Since(began) > refreshWait {
					t.Fatalf("the request is signed by %q after %v, want %s", got, time.Since(began), want)
				}
			}
			after(0, "key1")
			after(40*time.Minute, "key1")
			after(10*time.Minute, "key2")
			down.Store(true)
			after(50*time.Minute, "key2")
			after(time.Minute, "key2")
			wantError(t, CredentialsProblem(store), "the role of the pod")
			time.Sleep(10 * time.Minute)
			wantError(t, store.Put(t.Context(), "a", nil), "expired at", "cannot be refreshed: the role of the pod")
			down.Store(false)
			after(rereadAfter, "key3")
			must(t, CredentialsProblem(store))
		})
	}
}

func TestAKeyInAFileIsReplacedButNeverLost(t *testing.T) {
	path := emptyHome(t)
	bubble.Test(t, func(t *testing.T) {
		s := newServer(nil)
		store := s.open(t, "", Credentials{})
		for _, step := range []struct{ file, key, problem string }{
			{"", "", ""},
			{profileFile, "of-default", ""},
			{"", "of-default", "the key is gone"},
			{"[default", "of-default", "has a line"},
			{strings.ReplaceAll(profileFile, "of-default", "new"), "new", ""},
		} {
			must(t, os.WriteFile(path, []byte(step.file), 0o600))
			time.Sleep(rereadAfter)
			if got := signedBy(t, s, store); got != step.key {
				t.Errorf("with the file %q the request is signed by %q", step.file, got)
			}
			if step.problem == "" {
				must(t, CredentialsProblem(store))
			} else {
				wantError(t, CredentialsProblem(store), step.problem)
			}
		}
	})
}
