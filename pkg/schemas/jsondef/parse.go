package jsondef

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// The library's work grows with the square of these.
	maxObjects = 10_000
	maxNesting = 200

	maxPath = 4096
	rootURL = "registry:///"
)

// Definition is a parsed schema. It never changes.
type Definition struct {
	Compact string // without white space
	Sorted  string // and with the members of each object in order

	root   *jsonschema.Schema
	others map[string]string
}

// Parse takes the other schemas by the names that $ref has for them. A schema that names no draft is of draft 7.
func Parse(text string, others map[string]string) (*Definition, error) {
	l := &loader{others: others}
	tree, err := l.decode(text)
	if err != nil {
		return nil, err
	}
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.UseLoader(l)
	c.UseRegexpEngine(func(text string) (jsonschema.Regexp, error) { return &pattern{text: text}, nil })
	if err := c.AddResource(rootURL, tree); err != nil {
		return nil, err
	}
	root, err := c.Compile(rootURL)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, []byte(text))
	return &Definition{compact.String(), textOf(tree), root, others}, err
}

func textOf(v any) string {
	text, _ := json.Marshal(v) // it was decoded from JSON
	return string(text)
}

// pattern admits what Go's expressions lack, such as lookahead. Such a pattern is taken to match.
type pattern struct{ text string }

func (p *pattern) String() string { return p.text }

func (p *pattern) MatchString(s string) bool {
	matches, err := regexp.MatchString(p.text, s)
	return matches || err != nil
}

type loader struct {
	others  map[string]string
	objects int
}

// Load gets an absolute URL, and finds the longest name that it can have been made of.
func (l *loader) Load(url string) (any, error) {
	best := ""
	for name := range l.others {
		bare, _, _ := strings.Cut(name, "#")
		if (url == bare || strings.HasSuffix(url, "/"+strings.TrimLeft(bare, "./"))) && len(name) > len(best) {
			best = name
		}
	}
	if best == "" {
		return nil, errors.New("it is not among the schema's references")
	}
	return l.decode(l.others[best])
}

func (l *loader) decode(text string) (any, error) {
	tree, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("it is not JSON: %w", err)
	}
	return tree, l.checkLimits(tree, 0, 0)
}

func (l *loader) checkLimits(v any, depth, path int) error {
	if depth > maxNesting || path > maxPath || l.objects > maxObjects {
		return fmt.Errorf("it has more than %d levels, %d objects, or %d bytes in a path", maxNesting, maxObjects, maxPath)
	}
	switch v := v.(type) {
	case bool: // it may be a schema
		l.objects++
	case json.Number:
		if _, exponent, _ := strings.Cut(strings.ToLower(string(v)), "e"); len(v) > 400 || len(exponent) > len("+308") {
			return fmt.Errorf("the number %.40s is out of range", v)
		}
	case []any:
		for _, member := range v {
			if err := l.checkLimits(member, depth+1, path); err != nil {
				return err
			}
		}
	case map[string]any:
		l.objects++
		for key, member := range v {
			if err := l.checkLimits(member, depth+1, path+len(key)); err != nil {
				return err
			}
		}
	}
	return nil
}
