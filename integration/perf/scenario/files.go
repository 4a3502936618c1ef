package scenario

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

//go:embed files
var files embed.FS

const (
	base         = "base"
	maxFileBytes = 1 << 20
)

// Groups are the directories of the built-in scenarios.
func Groups() []string { return []string{"goals", "iot", "replicated", "cluster", "java", "studies"} }

// Select reads scenarios by name, by group or by path, and applies sets to each. "all" leaves out java and the studies.
func Select(names []string, sets ...string) ([]*Scenario, error) {
	var out []*Scenario
	sources := map[string]string{}
	for _, name := range expand(names...) {
		s, err := read(name, nil)
		if err == nil {
			s, err = s.With(sets...)
		}
		if err != nil {
			return nil, err
		}
		if first, ok := sources[s.Name]; !ok {
			sources[s.Name], out = name, append(out, s)
		} else if first != name {
			return nil, fmt.Errorf("%s and %s have the same name", first, name)
		}
	}
	return out, nil
}

func expand(names ...string) (out []string) {
	for _, name := range names {
		switch {
		case name == "all":
			out = append(out, expand("goals", "iot", "replicated", "cluster")...)
		case name == "headline": // fixed rates first: a peer goes on flushing after the highest
			out = append(out, "replicated-250", "replicated-2000", "replicated-20000", "java-replicated-2000",
				"replicated-max", "replicated-batched", "replicated-shared", "java-replicated-batched",
				"steady-250", "steady-5000", "catch-up", "max-128b", "max-batched", "java-batched", "max-8k")
		case slices.Contains(Groups(), name):
			entries, _ := fs.ReadDir(files, "files/"+name)
			for _, e := range entries {
				out = append(out, nameOf(e.Name()))
			}
		default:
			out = append(out, name)
		}
	}
	return out
}

func nameOf(path string) string { return strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)) }

func isPath(name string) bool { return strings.ContainsAny(name, "./") }

// read resolves one file. children are the files that led to it.
func read(name string, children []string) (*Scenario, error) {
	if slices.Contains(children, name) {
		return nil, fmt.Errorf("extends forms a cycle: %s → %s", strings.Join(children, " → "), name)
	}
	text, err := open(name)
	if err != nil {
		return nil, err
	}
	node, parent, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	s := &Scenario{}
	if name != base {
		if isPath(parent) && !filepath.IsAbs(parent) {
			parent = filepath.Join(filepath.Dir(name), parent)
		}
		if s, err = read(parent, append(children, name)); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	s.Name, s.About, s.Goals = nameOf(name), "", Goals{}
	if err := assign(reflect.ValueOf(s).Elem(), node); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

func open(name string) ([]byte, error) {
	if !isPath(name) {
		for _, group := range append(Groups(), "") {
			if text, err := files.ReadFile(filepath.Join("files", group, name+".yaml")); err == nil {
				return text, nil
			}
		}
		return nil, fmt.Errorf("no scenario is called %q; there are %s", name, strings.Join(expand(Groups()...), ", "))
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than 1 MiB", name)
	}
	return text, err
}

// parse returns the keys of a file without extends, and what it extends.
func parse(text []byte) (node *yaml.Node, parent string, err error) {
	var doc yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	if err := decoder.Decode(&doc); err != nil && !errors.Is(err, io.EOF) {
		return nil, "", err
	}
	if len(doc.Content) == 0 || doc.Content[0].Kind != yaml.MappingNode || !errors.Is(decoder.Decode(&yaml.Node{}), io.EOF) {
		return nil, "", errors.New("a scenario is one YAML document of keys and values")
	}
	node = doc.Content[0]
	for i := 0; i < len(node.Content); i += 2 {
		if node.Content[i].Value == "extends" {
			if parent = node.Content[i+1].Value; parent == "" {
				return nil, "", errors.New("extends must name one scenario or file")
			}
			node.Content = slices.Delete(node.Content, i, i+2)
			return node, parent, nil
		}
	}
	return node, base, nil
}
