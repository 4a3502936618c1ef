package schema

import (
	"crypto/sha256"
	"errors"
	"fmt"
)

// definition is a parsed schema. It is never changed.
type definition struct {
	typ Type
	// fingerprint is the same for schemas that count as one version. It is stored: never change how it is made.
	fingerprint string
	footprint   int // about the bytes that it takes in memory

	avro       *avroType   // Avro, Protobuf, and JSON unless in the old form
	identity   string      // what may not change: the root message of ProtobufNative, the id of JSON in the old form
	key, value *definition // KeyValue
}

// parse checks a schema that lies within depth key/value pairs.
func parse(s Schema, depth int) (*definition, error) {
	d := &definition{typ: s.Type}
	sum := digest(sha256.Sum256(s.Data))
	var err error
	switch s.Type {
	case Avro, JSON, Protobuf:
		err = d.parseStruct(s.Data)
		if d.avro != nil {
			sum = avroDigest(d.avro)
		}
	case ProtobufNative:
		d.identity, err = rootMessage(s.Data)
	case KeyValue:
		err = d.parseKeyValue(s, depth)
	case None, Bytes, External:
	default:
		err = checkPrimitive(s)
	}
	if err != nil {
		return nil, err
	}
	d.fingerprint = fmt.Sprintf("%d-%x", s.Type, sum)
	d.footprint += len(d.identity)
	return d, nil
}

func checkPrimitive(s Schema) error {
	switch {
	case s.Type < None || s.Type > LocalDateTime:
		return errors.New("a topic cannot have this type")
	case s.Type == String && string(s.Data) == "null": // what the Python client sends
	case len(s.Data) > 0:
		return fmt.Errorf("a primitive type has no definition, but %d bytes are given", len(s.Data))
	}
	return nil
}

func (d *definition) parseStruct(data []byte) error {
	tree, err := decodeJSON(data)
	if err != nil {
		return err
	}
	// Clients before Pulsar 2.1 describe JSON with JSON Schema: the old form.
	if o, _ := tree.(object); d.typ == JSON && o["type"] == "object" {
		d.identity, _ = o["id"].(string)
		return nil
	}
	d.avro, d.footprint, err = parseAvro(tree)
	if err != nil {
		return err
	}
	if d.typ == Avro && d.avro.kind == kindUnion {
		return errors.New("the outermost type cannot be a union")
	}
	return nil
}

// follows says why the rule does not allow d after old, or nil.
func (d *definition) follows(old *definition, r rule) error {
	switch {
	case d.typ != old.typ:
		return fmt.Errorf("the type is %s and cannot become %s", old.typ, d.typ)
	case d.fingerprint == old.fingerprint && !r.transitive: // also pairs that differ in their primitive types alone
	case d.typ == KeyValue:
		if err := d.key.follows(old.key, r); err != nil {
			return fmt.Errorf("key: %w", err)
		}
		if err := d.value.follows(old.value, r); err != nil {
			return fmt.Errorf("value: %w", err)
		}
	case d.avro != nil && old.avro != nil:
		return d.followsAvro(old, r)
	case d.avro == nil && old.avro == nil && d.identity != old.identity:
		return fmt.Errorf("the root message is %.200q and cannot become %.200q", old.identity, d.identity)
	}
	return nil
}

func (d *definition) followsAvro(old *definition, r rule) error {
	if d.typ == Protobuf { // Pulsar has no check for this type
		return nil
	}
	if r.backward {
		if err := canRead(d.avro, old.avro, r.producer); err != nil {
			return fmt.Errorf("the new schema cannot read what the old one wrote: %w", err)
		}
	}
	if r.forward {
		if err := canRead(old.avro, d.avro, r.producer); err != nil {
			return fmt.Errorf("the old schema cannot read what the new one writes: %w", err)
		}
	}
	return nil
}
