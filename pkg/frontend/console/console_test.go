package console

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

func ask(t *testing.T, method, path, etag string) *httptest.ResponseRecorder {
	t.Helper()
	h, err := New()
	if err != nil {
		t.Fatal(err)
	}
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, path, http.NoBody)
	r.Header.Set("If-None-Match", etag)
	h.ServeHTTP(w, r)
	return w
}

// openedFiles notes which files are read.
type openedFiles map[string]bool

func (o openedFiles) Open(name string) (fs.File, error) {
	o[name] = true
	return static.Open(name)
}

func TestEverySourceIsUsed(t *testing.T) {
	opened := openedFiles{"static/api/types.d.ts": true}
	_, unread := readFiles(opened)
	err := fs.WalkDir(static, "static", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !opened[name] {
			t.Errorf("nothing refers to %s", name)
		}
		return err
	})
	if err != nil || unread != nil {
		t.Fatal(err, unread)
	}
}

func TestEverythingThatThePageNamesIsServed(t *testing.T) {
	files, err := readFiles(static)
	if err != nil {
		t.Fatal(err)
	}
	references := regexp.MustCompile(`(?:href=|src=|url\(|@import )"([^"#]+)"`)
	used := map[string]bool{"/": true}
	for path, f := range files {
		for _, m := range references.FindAllStringSubmatch(string(f.content), -1) {
			target, err := (&url.URL{Path: path}).Parse(m[1])
			if err != nil || target.Host != "" || files[target.Path].content == nil {
				t.Fatalf("%s refers to %s, which is not served: %v", path, m[1], err)
			}
			used[target.Path] = true
		}
	}
	for path := range files {
		if !used[path] {
			t.Errorf("nothing refers to %s", path)
		}
	}
}

func TestFilesComeWithTheirTypeAndThePolicy(t *testing.T) {
	for path, kind := range map[string]string{"/": "text/html", "/console/main.js": "text/javascript", "/console/css/main.css": "text/css"} {
		w := ask(t, http.MethodGet, path, "")
		if w.Code != http.StatusOK || !strings.HasPrefix(w.Header().Get("Content-Type"), kind) {
			t.Errorf("%s: %d %v", path, w.Code, w.Header())
		}
		if policy := w.Header().Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s has the policy %q", path, policy)
		}
		if again := ask(t, http.MethodGet, path, w.Header().Get("ETag")); again.Code != http.StatusNotModified {
			t.Errorf("%s with its ETag: %d", path, again.Code)
		}
	}
}

func TestOtherRequestsAreRefused(t *testing.T) {
	for _, path := range []string{"/console/", "/console/ui", "/console/../console.go", "/console/index.html", "/console/api/types.d.ts"} {
		if w := ask(t, http.MethodGet, path, ""); w.Code != http.StatusNotFound {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
	if w := ask(t, http.MethodPost, "/", ""); w.Code != http.StatusMethodNotAllowed {
		t.Errorf("POST /: %d", w.Code)
	}
}
