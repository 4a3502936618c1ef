package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
)

const maxKeyValueDepth = 8

var errKeyValueData = errors.New("the data is not a key and a value, each behind its length")

// JoinKeyValue makes the data of a KeyValue schema from that of its parts.
func JoinKeyValue(key, value []byte) []byte {
	data := append(binary.BigEndian.AppendUint32(nil, uint32(len(key))), key...)
	return append(binary.BigEndian.AppendUint32(data, uint32(len(value))), value...)
}

// SplitKeyValue returns the two parts of a KeyValue schema.
func SplitKeyValue(s Schema) (key, value Schema, err error) {
	key, rest, err := cutPart(s.Data, s.Properties, "key")
	if err == nil {
		value, _, err = cutPart(rest, s.Properties, "value")
	}
	return key, value, err
}

func cutPart(data []byte, properties map[string]string, side string) (part Schema, rest []byte, err error) {
	if len(data) < 4 {
		return part, nil, errKeyValueData
	}
	n, data := int(int32(binary.BigEndian.Uint32(data))), data[4:]
	if n < -1 || n > len(data) {
		return part, nil, errKeyValueData
	}
	n = max(n, 0) // the C++ client writes -1 for an empty part
	part = Schema{Type: Bytes, Data: data[:n]}
	if name, ok := properties[side+".schema.type"]; ok {
		part.Type, err = ParseType(name)
		if err != nil {
			return part, nil, fmt.Errorf("%s.schema.type: unknown type %.40q", side, name)
		}
	}
	// Only a part that is a pair itself needs its properties: they hold the types of its parts.
	if text := properties[side+".schema.properties"]; part.Type == KeyValue && text != "" {
		if err := json.Unmarshal([]byte(text), &part.Properties); err != nil {
			return part, nil, fmt.Errorf("%s.schema.properties: %w", side, err)
		}
	}
	return part, data[n:], nil
}

func (d *definition) parseKeyValue(s Schema, depth int) error {
	if depth == maxKeyValueDepth {
		return fmt.Errorf("pairs are nested more than %d deep", maxKeyValueDepth)
	}
	key, value, err := SplitKeyValue(s)
	if err != nil {
		return err
	}
	d.key, err = parse(key, depth+1)
	if err != nil {
		return fmt.Errorf("key: %w", err)
	}
	d.value, err = parse(value, depth+1)
	if err != nil {
		return fmt.Errorf("value: %w", err)
	}
	d.footprint = d.key.footprint + d.value.footprint + entryOverhead
	return nil
}
