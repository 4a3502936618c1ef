package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"geminga/pkg/observe/health"
)

//go:embed static
var static embed.FS

// FilesPath begins the paths of all files but the page.
const FilesPath = "/console/"

const securityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// file is an answer, which never changes while the broker runs.
type file struct {
	content     []byte
	contentType string
	etag        string
}

// New returns the handler of "/" and of the paths below FilesPath.
func New() (http.Handler, error) {
	files, err := readFiles(static)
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

// readFiles returns the files by the paths of their URLs. Their types are not the mime package's, whose answers depend on the machine.
func readFiles(source fs.FS) (map[string]file, error) {
	const script, image = "text/javascript; charset=utf-8", "image/svg+xml"
	files := map[string]file{}
	for _, f := range []struct {
		url, name, contentType string
		read                   func(fs.FS, string) ([]byte, error)
	}{
		{"/", "index.html", "text/html; charset=utf-8", fs.ReadFile},
		{FilesPath + "main.js", "main.js", script, joinModules},
		{FilesPath + "first-paint.js", "first-paint.js", script, fs.ReadFile},
		{FilesPath + "css/main.css", "css/main.css", "text/css; charset=utf-8", joinStyles},
		{FilesPath + "css/chevron.svg", "css/chevron.svg", image, fs.ReadFile},
		{FilesPath + "icon.svg", "icon.svg", image, fs.ReadFile},
	} {
		content, err := f.read(source, "static/"+f.name)
		if err != nil {
			return nil, err
		}
		files[f.url] = newFile(content, f.contentType)
	}
	return files, nil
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
	h.Set("Cache-Control", "no-cache") // a browser asks each time, so it never mixes the files of two builds
	h.Set("ETag", f.etag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.content))
}
