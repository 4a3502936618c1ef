package scenario

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"gopkg.in/yaml.v3"
)

// With returns a valid copy with each KEY=VALUE applied. Dots lead into sections, as in restart.every=2s.
func (s *Scenario) With(sets ...string) (*Scenario, error) {
	c := *s
	c.Broker, c.Bookie, c.Env = maps.Clone(s.Broker), maps.Clone(s.Bookie), maps.Clone(s.Env)
	for _, set := range sets {
		key, text, ok := strings.Cut(set, "=")
		if !ok {
			return nil, fmt.Errorf("%q is not KEY=VALUE", set)
		}
		node := &yaml.Node{Kind: yaml.ScalarNode, Value: text}
		if strings.HasPrefix(text, "[") && !strings.Contains(key, ".") {
			if err := yaml.Unmarshal([]byte(text), node); err != nil {
				return nil, fmt.Errorf("%s: %w", set, err)
			}
			node = node.Content[0]
		}
		for _, part := range slices.Backward(strings.SplitN(key, ".", 2)) {
			node = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{{Kind: yaml.ScalarNode, Value: part}, node}}
		}
		if err := assign(reflect.ValueOf(&c).Elem(), node); err != nil {
			return nil, fmt.Errorf("%s: %w", set, err)
		}
	}
	if err := c.validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", c.Name, err)
	}
	return &c, nil
}

// assign merges sections and replaces everything else. The YAML library's own decoder would cut 1.5 down to 1,
// skip an empty value, and name Go types in its errors.
func assign(to reflect.Value, node *yaml.Node) error {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	switch kind := to.Kind(); {
	case (kind == reflect.Struct || kind == reflect.Map) && node.Kind == yaml.MappingNode:
		return assignSection(to, node.Content)
	case kind == reflect.String && node.Kind == yaml.ScalarNode:
		to.SetString(node.Value)
	case node.ShortTag() == "!!null", kind == reflect.Int && node.ShortTag() != "!!int", node.Decode(to.Addr().Interface()) != nil:
		return fmt.Errorf("the value must be %s", expected(to.Interface()))
	}
	return nil
}

func assignSection(to reflect.Value, pairs []*yaml.Node) error {
	seen := map[string]bool{}
	for pair := range slices.Chunk(pairs, 2) {
		key := pair[0].Value
		if seen[key] {
			return fmt.Errorf("%s is given twice", key)
		}
		seen[key] = true
		value, err := field(to, key)
		if err != nil {
			return err
		}
		if err := assign(value, pair[1]); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		if to.Kind() == reflect.Map {
			if to.IsNil() {
				to.Set(reflect.MakeMap(to.Type()))
			}
			to.SetMapIndex(reflect.ValueOf(key), value)
		}
	}
	return nil
}

func field(of reflect.Value, key string) (reflect.Value, error) {
	if of.Kind() == reflect.Map {
		return reflect.New(of.Type().Elem()).Elem(), nil
	}
	var known []string
	for f, value := range of.Fields() {
		switch name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name {
		case "name": // always that of the file
		case key:
			return value, nil
		default:
			known = append(known, name)
		}
	}
	return of, fmt.Errorf("unknown key %q; there are %s", key, strings.Join(known, ", "))
}

func expected(v any) string {
	switch v.(type) {
	case int:
		return "a whole number"
	case float64:
		return "a number"
	case bool:
		return "true or false"
	case string:
		return "text"
	case time.Duration:
		return "a time with its unit, such as 5s"
	case []time.Duration:
		return "a list of times, such as [1s, 2s]"
	case []string:
		return "a list, such as [a, b]"
	}
	return "a section of keys and values"
}
