package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"strings"
)

// policyField reads and writes one policy.
type policyField struct {
	get func(policyScope, *policies) any // nil: not set
	// parse returns the edit that sets a value. As in Pulsar, no text or null takes the policy away.
	parse func(sc policyScope, text []byte) (func(*policies), error)
}

// field is a policy with a field of its own.
func field[T any](at func(*policies) *T) policyField {
	return policyField{
		get: func(_ policyScope, p *policies) any { return ifSet(*at(p)) },
		parse: func(_ policyScope, text []byte) (func(*policies), error) {
			value, err := decodePolicy[T](text)
			return func(p *policies) { *at(p) = value }, err
		},
	}
}

// entry is a policy in a map.
func entry[T any](key func(policyScope) string, at func(*policies) *map[string]*T) policyField {
	return policyField{
		get: func(sc policyScope, p *policies) any { return ifSet((*at(p))[key(sc)]) },
		parse: func(sc policyScope, text []byte) (func(*policies), error) {
			value, err := decodePolicy[*T](text)
			return func(p *policies) {
				put(at(p), key(sc), value)
				if value == nil {
					delete(*at(p), key(sc))
				}
			}, err
		},
	}
}

func ifSet(value any) any {
	if reflect.ValueOf(value).IsZero() {
		return nil
	}
	return value
}

// decodePolicy takes numbers and booleans in quotes too, as Pulsar does.
func decodePolicy[T any](text []byte) (value T, _ error) {
	if len(bytes.TrimSpace(text)) == 0 {
		return value, nil
	}
	err := json.Unmarshal(text, &value)
	if err != nil && json.Unmarshal(regexp.MustCompile(`"(-?[0-9.]+|true|false)"`).ReplaceAll(text, []byte("$1")), &value) != nil {
		return value, fmt.Errorf("%w: %w", errBadValue, err)
	}
	return value, nil
}

// policyPath is the path of a policy below a namespace or a topic, with GET, DELETE and a method that sets it. The zero value:
// there is none.
type policyPath struct {
	method, name string
	parameter    string                              // of the query, if the value is not in the body
	unset        any                                 // what GET answers if the policy is not set
	applied      bool                                // GET answers what is in force, also without ?applied=true
	local        bool                                // ?isGlobal=true changes nothing, as in Pulsar
	done         any                                 // the answer to a change
	value        func(*http.Request) ([]byte, error) // finds the JSON to set
}

func byPost(name string) policyPath { return byMethod(http.MethodPost, name) }
func byPut(name string) policyPath  { return byMethod(http.MethodPut, name) }

func byMethod(method, name string) policyPath {
	return policyPath{method: method, name: name, done: noContent{}, value: func(r *http.Request) ([]byte, error) {
		text, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		return text, nil
	}}
}

// byQuery takes the value from the query's parameter of the same name.
func byQuery(name string) policyPath {
	p := byPost(name)
	p.parameter = name
	p.value = func(r *http.Request) ([]byte, error) {
		if !r.URL.Query().Has(name) {
			return nil, fmt.Errorf("%w: give it as ?%s=", errBadValue, name)
		}
		return []byte(r.URL.Query().Get(name)), nil
	}
	return p
}

// byCall is a switch that a POST without a value turns on.
func byCall(name string) policyPath {
	p := byPost(name).or(false)
	p.value = func(*http.Request) ([]byte, error) { return []byte("true"), nil }
	return p
}

func (p policyPath) or(unset any) policyPath {
	p.unset = unset
	return p
}

func (p policyPath) orApplied() policyPath {
	p.applied = true
	return p
}

func (p policyPath) neverGlobal() policyPath {
	p.local = true
	return p
}

func (p policyPath) global(sc policyScope) bool {
	return sc.topic != nil && !p.local && sc.r.URL.Query().Get("isGlobal") == "true"
}

// with200 is for the few changes that Pulsar does not answer with 204.
func (p policyPath) with200() policyPath {
	p.done = nil
	return p
}

// noEffect begins the description of what is only kept and shown.
const noEffect = "no effect: "

// warnOfNoEffect adds a Warning header, which breaks no script, to routes whose description begins with noEffect.
func warnOfNoEffect(description string, serve http.HandlerFunc) http.HandlerFunc {
	if !strings.HasPrefix(description, noEffect) {
		return serve
	}
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Warning", `299 - "`+description+`"`)
		serve(w, r)
	}
}

func (p policyPath) get(f policyField) func(policyScope) error {
	return func(sc policyScope) error {
		shown, applied, err := sc.read()
		if p.global(sc) {
			shown = shown.Globals()
			applied = shown.Over(applied)
		}
		if p.applied || sc.r.URL.Query().Get("applied") == "true" {
			shown = applied
		}
		if value := f.get(sc, &shown); value != nil {
			return sc.answer(value, err)
		}
		return sc.answer(p.unset, err)
	}
}

func (p policyPath) set(f policyField) func(policyScope) error {
	return func(sc policyScope) (err error) {
		var text []byte
		if sc.r.Method != http.MethodDelete {
			if text, err = p.value(sc.r); err != nil {
				return err
			}
		}
		edit, err := f.parse(sc, text)
		if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		if p.global(sc) {
			edit = inGlobals(edit)
		}
		return sc.answer(p.done, sc.edit(edit))
	}
}

func inGlobals(edit func(*policies)) func(*policies) {
	return func(p *policies) {
		p.Global = new(p.Globals())
		edit(p.Global)
	}
}
