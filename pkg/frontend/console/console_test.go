package console

import (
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

func TestThePageReachesEveryFileAndNoMissingOne(t *testing.T) {
	files, err := readFiles()
	if err != nil {
		t.Fatal(err)
	}
	references := regexp.MustCompile(`(?m)(?:(?:icon|stylesheet)" href=|src=|url\(|@import )"([^"#]+)"|^import .*'(\.[^']+)';`)
	reached := map[string]bool{"/": true}
	for next := []string{"/"}; len(next) > 0; next = next[1:] {
		path := next[0]
		for _, m := range references.FindAllStringSubmatch(string(files[path].content), -1) {
			target, err := (&url.URL{Path: path}).Parse(m[1] + m[2])
			if err != nil || target.Host != "" || files[target.Path].content == nil {
				t.Fatalf("%s refers to %s, which is not served: %v", path, m[1]+m[2], err)
			}
			if !reached[target.Path] {
				reached[target.Path] = true
				next = append(next, target.Path)
			}
		}
	}
	for path, f := range files {
		kept := strings.Contains(f.cacheControl, "immutable")
		if path != "/" && kept != reached[path] {
			t.Errorf("%s: browsers keep it: %v; the page reaches it: %v", path, kept, reached[path])
		}
		if kept && strings.HasSuffix(path, ".js") && !strings.Contains(string(files["/"].content), path) {
			t.Errorf("the page does not name %s", path)
		}
	}
}

func TestFilesComeWithTheirTypeAndThePolicy(t *testing.T) {
	for path, kind := range map[string]string{
		"/": "text/html", "/console/main.js": "text/javascript", "/console/css/main.css": "text/css",
	} {
		w := ask(t, http.MethodGet, path, "")
		if w.Code != http.StatusOK || !strings.HasPrefix(w.Header().Get("Content-Type"), kind) {
			t.Errorf("%s: %d %v", path, w.Code, w.Header())
		}
		policy := w.Header().Get("Content-Security-Policy")
		if !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s has the policy %q", path, policy)
		}
		if again := ask(t, http.MethodGet, path, w.Header().Get("ETag")); again.Code != http.StatusNotModified {
			t.Errorf("%s with its ETag: %d", path, again.Code)
		}
	}
}

func TestOtherRequestsAreRefused(t *testing.T) {
	for _, path := range []string{
		"/console/", "/console/ui", "/console/../console.go", "/console/index.html", "/console/api/types.d.ts",
	} {
		if w := ask(t, http.MethodGet, path, ""); w.Code != http.StatusNotFound {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
	if w := ask(t, http.MethodPost, "/", ""); w.Code != http.StatusMethodNotAllowed {
		t.Errorf("POST /: %d", w.Code)
	}
}
