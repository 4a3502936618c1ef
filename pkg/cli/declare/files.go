package declare

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"geminga/pkg/cli/session"
	"geminga/pkg/sys/textfile"
)

const maxFile = 256 << 20

// filesIn replaces each folder with the YAML files in and below it. It skips hidden files and folders, among which are .git and
// the copies that Kubernetes keeps in the volume of a ConfigMap.
func filesIn(paths []string) (files []string, err error) {
	for _, root := range paths {
		if info, err := os.Stat(root); root == "-" || err != nil || !info.IsDir() {
			files = append(files, filepath.Clean(root))
			continue
		}
		found, err := filesBelow(root, 0)
		if err == nil && len(found) == 0 {
			err = errors.New(root + " has no file whose name ends in .yaml or .yml")
		}
		if err != nil {
			return nil, session.Invalid(err)
		}
		files = append(files, found...)
	}
	slices.Sort(files)
	return slices.Compact(files), nil
}

// filesBelow follows links to folders: if it skipped their files, --prune would delete what those declare.
func filesBelow(folder string, depth int) (files []string, err error) {
	const maxDepth = 32
	if depth > maxDepth {
		return nil, &fs.PathError{Op: "read", Path: folder, Err: errors.New("the folders are nested too deeply, or link to themselves")}
	}
	entries, err := os.ReadDir(folder)
	for _, e := range entries {
		path := filepath.Join(folder, e.Name())
		switch info, err := os.Stat(path); {
		case strings.HasPrefix(e.Name(), "."):
		case err == nil && info.IsDir():
			below, err := filesBelow(path, depth+1)
			if err != nil {
				return nil, err
			}
			files = append(files, below...)
		case slices.Contains([]string{".yaml", ".yml"}, strings.ToLower(filepath.Ext(path))):
			files = append(files, path)
		}
	}
	return files, err
}

func readDocuments(ctx context.Context, s *session.Session, path string, ps *problems) []*document {
	text, err := s.ReadFile(ctx, path, maxFile)
	if path == "-" {
		path = "standard input"
	}
	if err == nil {
		text, err = textfile.ToUTF8(text, nil)
	}
	if ps.add(place{file: path}, err) {
		return nil
	}
	return parseDocuments(path, textfile.Clean(text), ps)
}

func parseDocuments(path string, text []byte, ps *problems) (all []*document) {
	d, stream := decoder{problems: ps, file: path}, yaml.NewDecoder(bytes.NewReader(text))
	for {
		var root yaml.Node
		if err := stream.Decode(&root); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			addSyntaxError(path, text, err, ps)
			return nil
		}
		if top := root.Content[0]; !isNull(top) {
			doc := &document{}
			d.decode(top, reflect.ValueOf(doc).Elem(), "the file")
			all = append(all, doc)
		}
	}
}

func addSyntaxError(path string, text []byte, err error, ps *problems) {
	at, reason := place{file: path}, strings.TrimPrefix(err.Error(), "yaml: ")
	if m := regexp.MustCompile(`^line (\d+): (.*)`).FindStringSubmatch(reason); m != nil {
		at.line, _ = strconv.Atoi(m[1])
		reason = m[2]
	} else if strings.HasPrefix(reason, "found ") || strings.HasPrefix(reason, "mapping ") {
		at.line = 1 // the library leaves that number out
	}
	// For these, the library names a line nearby, and not the cause.
	if found := regexp.MustCompile(`(?m)^ *[\t\x{a0}]\s*[^#\s]|:\x{a0}`).FindIndex(text); found != nil {
		reason += "; line " + strconv.Itoa(1+bytes.Count(text[:found[0]], []byte("\n"))) + " has a tab or a no-break space for a space"
	}
	ps.addf(at, "this is not valid YAML: %s", reason)
}

// beside returns a path that a file has named.
func beside(at place, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	if path = filepath.Join(filepath.Dir(at.file), path); path == "-" {
		return "./-"
	}
	return path
}
