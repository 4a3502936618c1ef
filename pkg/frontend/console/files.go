package console

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// contentTypeTable is not the mime package's, whose answers depend on the machine.
var contentTypeTable = map[string]string{
	".js":  "text/javascript; charset=utf-8",
	".css": "text/css; charset=utf-8",
	".svg": "image/svg+xml",
}

// file is an answer, which never changes while the broker runs.
type file struct {
	content      []byte
	contentType  string
	etag         string
	cacheControl string
}

// readFiles returns the files by the paths of their URLs. The page takes them from a folder that is named after their content. So
// a browser keeps them without asking again, and never mixes the files of two builds.
func readFiles() (map[string]file, error) {
	contents, err := readStatic()
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(contents))
	sum := sha256.New()
	for _, name := range names {
		fmt.Fprintf(sum, "%s %d %s", name, len(contents[name]), contents[name])
	}
	version := hex.EncodeToString(sum.Sum(nil)[:8])
	folder, etag := FilesPath+version+"/", strconv.Quote(version)

	page := pageFor(string(contents["index.html"]), folder, names)
	files := map[string]file{"/": {[]byte(page), "text/html; charset=utf-8", etag, "no-cache"}}
	for name, content := range contents {
		if contentType, served := contentTypeTable[path.Ext(name)]; served {
			files[FilesPath+name] = file{content, contentType, etag, "no-cache"}
			files[folder+name] = file{content, contentType, etag, "max-age=31536000, immutable"}
		}
	}
	return files, nil
}

func readStatic() (map[string][]byte, error) {
	contents := map[string][]byte{}
	err := fs.WalkDir(static, "static", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			contents[strings.TrimPrefix(name, "static/")], err = static.ReadFile(name)
		}
		return err
	})
	return contents, err
}

// pageFor makes the page name all modules, so that a browser asks for them at once, and not one level of imports after the other.
func pageFor(page, folder string, names []string) string {
	var links strings.Builder
	for _, name := range names {
		if path.Ext(name) == ".js" && !strings.Contains(page, FilesPath+name) {
			fmt.Fprintf(&links, "<link rel=\"modulepreload\" href=\".%s%s\">\n", folder, name)
		}
	}
	return strings.NewReplacer(FilesPath, folder, "</head>", links.String()+"</head>").Replace(page)
}

func (f file) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", f.contentType)
	h.Set("Content-Security-Policy", securityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", f.cacheControl)
	h.Set("ETag", f.etag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.content))
}
