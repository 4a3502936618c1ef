package console

import (
	"embed"
	"fmt"
	"net/http"

	"geminga/pkg/observe/health"
)

//go:embed static
var static embed.FS

// FilesPath begins the paths of all files but the page.
const FilesPath = "/console/"

const securityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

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
