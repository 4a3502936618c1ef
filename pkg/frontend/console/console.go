package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"time"

	"geminga/pkg/observe/health"
)

//go:embed static
var static embed.FS

// FilesPath begins the paths of all files but the page.
const FilesPath = "/console/"

const (
	// preloadMark is where the page lists the modules, so that a browser fetches them at once and not import by import.
	preloadMark = "<!-- modules -->\n"

	securityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)

// file is an answer, which never changes while the broker runs.
type file struct {
	content     []byte
	contentType string
	etag        string
}

// New returns the handler of "/" and of the paths below FilesPath.
func New() (http.Handler, error) {
	files, err := readFiles()
	if err != nil {
		return nil, fmt.Errorf("reading the console's files: %w", err)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch f, ok := files[r.URL.Path]; {
		case !ok:
			health.WriteReason(w, http.StatusNotFound, "no such path: "+r.URL.Path+"; the console is at /")
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			health.WriteReason(w, http.StatusMethodNotAllowed, "the console's files can only be read")
		default:
			f.serve(w, r)
		}
	}), nil
}

// readFiles returns the files by the paths of their URLs.
func readFiles() (map[string]file, error) {
	files := map[string]file{}
	var page, preloads []byte
	err := fs.WalkDir(static, "static", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := static.ReadFile(name)
		url := FilesPath + strings.TrimPrefix(name, "static/")
		if name == "static/index.html" {
			page = content
		} else if kind := contentType(name); kind != "" {
			files[url] = newFile(content, kind)
		}
		if path.Ext(name) == ".js" && path.Dir(name) != "static" {
			preloads = fmt.Appendf(preloads, "<link rel=\"modulepreload\" href=\".%s\">\n", url)
		}
		return err
	})
	files["/"] = newFile(bytes.Replace(page, []byte(preloadMark), preloads, 1), "text/html; charset=utf-8")
	return files, err
}

// contentType does not ask the mime package, whose answers depend on the machine. It is empty for a file that is not served.
func contentType(name string) string {
	switch path.Ext(name) {
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	}
	return ""
}

func newFile(content []byte, contentType string) file {
	sum := sha256.Sum256(content)
	return file{content, contentType, fmt.Sprintf(`"%x"`, sum[:12])}
}

func (f file) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", f.contentType)
	h.Set("Content-Security-Policy", securityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache") // a browser asks each time, so it never mixes the modules of two builds
	h.Set("ETag", f.etag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.content))
}
