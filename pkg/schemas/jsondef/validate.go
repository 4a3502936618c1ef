package jsondef

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Validate says why a JSON text is not a value of the schema, or nil.
func (d *Definition) Validate(text []byte) error {
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	failure, failed := errors.AsType[*jsonschema.ValidationError](d.root.Validate(value))
	if !failed {
		return nil
	}
	_, reasons, _ := strings.Cut(failure.Error(), "\n") // the first line has only the made-up URL of the schema
	return fmt.Errorf("%.500s", strings.TrimPrefix(strings.Join(strings.Fields(reasons), " "), "- "))
}

// bundle is a schema with all that it refers to.
type bundle struct {
	Schema     string            `json:"schema"`
	References map[string]string `json:"references,omitempty"`
}

// Bundle returns what another process needs for ParseBundle.
func (d *Definition) Bundle() []byte {
	data, _ := json.Marshal(bundle{d.Compact, d.others}) // it has only strings
	return data
}

// ParseBundle is the reverse of Bundle.
func ParseBundle(data []byte) (*Definition, error) {
	var b bundle
	if err := json.Unmarshal(data, &b); err != nil {
		return nil, err
	}
	return Parse(b.Schema, b.References)
}
