package declare

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"geminga/pkg/cli/policies"
	"geminga/pkg/messaging/policy"
)

const (
	// inherit is the value of a policy that must not be set at its level.
	inherit = "inherit"
	// rawKey has a value in the JSON of the admin REST, for what the parts of a policy cannot say.
	rawKey = "raw"

	namespaceLevel, topicLevel = "namespace", "topic"
)

// items are JSON by the keys of policy.Policies.Items. A nil value says that the item must not be set.
type items = map[string]json.RawMessage

// kind is a policy as files have it.
type kind struct {
	policy.Descriptor
	name, key string
	notation  *policies.Notation // nil: it is written as in the admin REST
}

// kinds are all policies by the keys of their items.
type kinds map[string]*kind

func allKinds() kinds {
	all, notations, humps := kinds{}, policies.Notations(), regexp.MustCompile(`/?([A-Z])|/`)
	for _, d := range policy.Declarable() {
		k := &kind{Descriptor: d, name: d.Command, key: policy.ItemPolicy + d.Name()}
		if n, ok := notations[d.Name()]; ok {
			k.notation = &n
		} else {
			k.name = strings.ToLower(humps.ReplaceAllString(d.Name(), "-$1"))
		}
		all[k.key] = k
	}
	return all
}

func (k *kind) existsAt(level string) bool {
	return level == namespaceLevel && k.Namespace.Exists() || level == topicLevel && k.Topic.Exists()
}

func (ks kinds) named(name, level string) (*kind, error) {
	var names []string
	for _, k := range ks {
		switch {
		case k.name == name && k.existsAt(level):
			return k, nil
		case k.name == name:
			return nil, fmt.Errorf("a %s has no policy %s", level, name)
		case k.existsAt(level):
			names = append(names, k.name)
		}
	}
	slices.Sort(names)
	return nil, fmt.Errorf("unknown policy %.60q; a %s has %s", name, level, strings.Join(names, ", "))
}

// parse returns the value as a broker would store it.
func (k *kind) parse(n *yaml.Node) (json.RawMessage, error) {
	switch {
	case n.Kind == yaml.ScalarNode && n.Value == inherit:
		return nil, nil
	case n.Kind == yaml.MappingNode && len(n.Content) == 2 && n.Content[0].Value == rawKey:
		return k.parseRaw(n.Content[1])
	case k.notation == nil:
		return k.parseRaw(n)
	}
	args, err := argumentsOf(n)
	var text json.RawMessage
	if err == nil {
		text, err = k.notation.Parse(args)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; it is written %s", err, k.notation.Form())
	}
	return k.stored(text)
}

func (k *kind) parseRaw(n *yaml.Node) (json.RawMessage, error) {
	var v any
	if err := n.Decode(&v); err != nil {
		return nil, err
	}
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	stored, err := k.stored(text)
	if unknown := missingKey(text, stored); err == nil && unknown != "" {
		err = fmt.Errorf("the field %.60q is not known, or would not be stored", unknown)
	}
	return stored, err
}

// missingKey returns a field that the first JSON object has at any depth, and the second lacks.
func missingKey(given, stored json.RawMessage) string {
	var first, second map[string]json.RawMessage
	_, _ = json.Unmarshal(given, &first), json.Unmarshal(stored, &second) // other values have no fields
	for _, name := range slices.Sorted(maps.Keys(first)) {
		if second[name] == nil && !policy.IsUnset(first[name]) {
			return name
		}
		if inner := missingKey(first[name], second[name]); inner != "" {
			return inner
		}
	}
	return ""
}

func (k *kind) stored(text json.RawMessage) (json.RawMessage, error) {
	var p policy.Policies
	if err := p.SetItem("", k.key, text); err != nil {
		return nil, err
	}
	stored := k.in(&p, "")
	if string(stored) == "[]" || string(stored) == "{}" && k.notation == nil { // brokers do not store these
		stored = nil
	}
	p.Replication = nil // it is checked when the name of the cluster is known
	return stored, p.Check("")
}

// in returns the value that some policies have, or nil.
func (k *kind) in(p *policy.Policies, cluster string) json.RawMessage {
	v := k.Get(p, k.KeyIn(cluster))
	if v == nil {
		return nil
	}
	text, _ := json.Marshal(v) // it has been read from JSON
	return text
}

// argumentsOf returns what geminga policies set would be given.
func argumentsOf(n *yaml.Node) (args []string, err error) {
	var texts []string
	for _, inner := range n.Content {
		if inner = resolved(inner); inner.Kind != yaml.ScalarNode || isNull(inner) {
			return nil, errors.New("each part must have a single value")
		}
		texts = append(texts, inner.Value)
	}
	switch {
	case n.Kind == yaml.ScalarNode && strings.Contains(n.Value, "="):
		return strings.Fields(n.Value), nil
	case n.Kind == yaml.ScalarNode:
		return []string{n.Value}, nil
	case len(texts) == 0:
		return nil, errors.New("it is empty")
	case n.Kind == yaml.SequenceNode:
		return []string{strings.Join(texts, ",")}, nil
	}
	for pair := range slices.Chunk(texts, 2) {
		args = append(args, pair[0]+"="+pair[1])
	}
	return args, nil
}

// equal also holds between the ways to write one value, such as 0 and -1 for a rate without limit.
func (k *kind) equal(a, b json.RawMessage) bool {
	if bytes.Equal(a, b) {
		return true
	}
	return a != nil && b != nil && k.isPrintable(a) && k.isPrintable(b) && k.notation.Print(a) == k.notation.Print(b)
}

// isPrintable reports whether the parts of the policy say all of a value.
func (k *kind) isPrintable(text json.RawMessage) bool {
	if k.notation == nil {
		return false
	}
	again, err := k.parse(k.inParts(text))
	return err == nil && again != nil && k.notation.Print(again) == k.notation.Print(text) && missingKey(text, again) == ""
}

func scalar(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

func (k *kind) inParts(text json.RawMessage) *yaml.Node {
	if printed := k.notation.Print(text); len(k.Parts) == 1 || printed == "off" {
		return scalar(printed)
	}
	n := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
	for _, part := range k.notation.Parts(text) {
		n.Content = append(n.Content, scalar(part[0]), scalar(part[1]))
	}
	return n
}

// write returns what parse reads.
func (k *kind) write(text json.RawMessage) value {
	if text == nil {
		return value{scalar(inherit)}
	}
	if k.isPrintable(text) {
		return value{k.inParts(text)}
	}
	if k.notation != nil {
		text = json.RawMessage(`{"` + rawKey + `":` + string(text) + `}`)
	}
	var root yaml.Node
	_ = yaml.Unmarshal(text, &root) // JSON is YAML
	return value{root.Content[0]}
}

// label returns the key of an item as people read it.
func (ks kinds) label(key string) string {
	if k := ks[key]; k != nil {
		return k.name
	}
	return key
}

// print returns the value of an item as people read it.
func (ks kinds) print(key string, text json.RawMessage) string {
	var list []string
	var word string
	switch k := ks[key]; {
	case policy.IsUnset(text):
		return "not set"
	case k != nil && k.isPrintable(text):
		return k.notation.Print(text)
	case json.Unmarshal(text, &list) == nil:
		return "[" + strings.Join(list, ", ") + "]"
	case json.Unmarshal(text, &word) == nil:
		return word
	}
	return string(text)
}

func (ks kinds) equal(key string, a, b json.RawMessage) bool {
	if k := ks[key]; k != nil {
		return k.equal(a, b)
	}
	return bytes.Equal(a, b)
}

func jsonOf(v any) json.RawMessage {
	text, _ := json.Marshal(v) // only for texts, lists of texts, and what has been read from JSON
	return text
}
