package schemacodec

import (
	"bytes"
	"encoding/json"
	"fmt"

	"geminga/pkg/schemas/jsondef"
)

// NewJSONSchema returns the codec for a JSON Schema of the registry, which is given as a jsondef bundle.
func NewJSONSchema(bundle []byte) (*Codec, error) {
	definition, err := jsondef.ParseBundle(bundle)
	if err != nil {
		return nil, fmt.Errorf("%w: JSON Schema: %w", ErrSchema, err)
	}
	return &Codec{jsonSchemaFormat{definition: definition}}, nil
}

type jsonSchemaFormat struct {
	jsonFormat
	definition *jsondef.Definition
}

func (f jsonSchemaFormat) encode(text []byte) ([]byte, error) {
	if err := f.definition.Validate(text); err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	err := json.Compact(&compact, text)
	return compact.Bytes(), err
}
