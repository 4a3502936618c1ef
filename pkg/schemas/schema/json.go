package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// maxNesting bounds the depth of JSON arrays and objects, as Pulsar's JSON parser does.
const maxNesting = 1000

type object = map[string]any

// decodeJSON reads JSON with comments, which Avro's Java parser allows. Numbers are json.Number.
func decodeJSON(data []byte) (any, error) {
	decoder := json.NewDecoder(bytes.NewReader(withoutComments(data)))
	decoder.UseNumber()
	var tree any
	if err := decoder.Decode(&tree); err != nil {
		return nil, fmt.Errorf("the definition is not JSON: %w", err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is text behind the definition")
	}
	if depth, _ := measureJSON(tree); depth > maxNesting {
		return nil, fmt.Errorf("the definition is nested %d deep, the limit is %d", depth, maxNesting)
	}
	return tree, nil
}

// PlainJSON removes the comments that only Avro's Java parser allows. It returns any other text as it is.
func PlainJSON(data []byte) []byte {
	if plain := bytes.TrimSpace(withoutComments(data)); !json.Valid(data) && json.Valid(plain) {
		return plain
	}
	return data
}

func withoutComments(data []byte) []byte {
	out := make([]byte, 0, len(data))
	for quoted := false; len(data) > 0; {
		switch {
		case quoted && data[0] == '\\' && len(data) > 1:
			out, data = append(out, data[:2]...), data[2:]
		case !quoted && bytes.HasPrefix(data, []byte("//")):
			_, data, _ = bytes.Cut(data, []byte("\n"))
			out = append(out, ' ')
		case !quoted && bytes.HasPrefix(data, []byte("/*")):
			_, data, _ = bytes.Cut(data[2:], []byte("*/"))
			out = append(out, ' ')
		default:
			quoted = quoted != (data[0] == '"')
			out, data = append(out, data[0]), data[1:]
		}
	}
	return out
}

// measureJSON returns how deep a value is nested, and about how many bytes of memory it takes.
func measureJSON(v any) (depth, footprint int) {
	const valueSize, mapSize = 48, 336
	add := func(member any) {
		d, f := measureJSON(member)
		depth, footprint = max(depth, d+1), footprint+f
	}
	switch v := v.(type) {
	case object:
		depth, footprint = 1, mapSize
		for key, member := range v {
			add(key)
			add(member)
		}
	case []any:
		depth = 1
		for _, member := range v {
			add(member)
		}
	case string:
		footprint = len(v)
	case json.Number:
		footprint = len(v)
	}
	return depth, footprint + valueSize
}

// appendCanonical writes equal values alike: members in any order, 1.0 and 1.00, but not 1 and 1.0.
func appendCanonical(b []byte, v any) []byte {
	switch v := v.(type) {
	case object:
		b = append(b, '{')
		for _, key := range slices.Sorted(maps.Keys(v)) {
			b = appendCanonical(appendText(b, key), v[key])
		}
		return append(b, '}')
	case []any:
		b = append(b, '[')
		for _, member := range v {
			b = appendCanonical(b, member)
		}
		return append(b, ']')
	case string:
		return appendText(b, v)
	case json.Number:
		if !strings.ContainsAny(string(v), ".eE") {
			return appendText(append(b, 'i'), string(v))
		}
		f, _ := v.Float64() // out of range it is infinite, as in Java
		return appendCanonical(b, f)
	case float64:
		return appendText(append(b, 'd'), strconv.FormatFloat(v, 'x', -1, 64))
	case bool:
		return strconv.AppendBool(b, v)
	}
	return append(b, 'n')
}

func appendText(b []byte, s string) []byte {
	return append(append(strconv.AppendInt(b, int64(len(s)), 10), ':'), s...)
}

// integer returns a JSON number without a fraction that fits in so many bits.
func integer(v any, bits int) (int64, bool) {
	text, _ := v.(json.Number)
	if len(text) > len("-9223372036854775808") {
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, bits)
	return n, err == nil
}

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}
