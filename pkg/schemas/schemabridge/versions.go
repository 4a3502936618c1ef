package schemabridge

import (
	"context"
	"fmt"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
)

// This file protects a consumer from the messages of Pulsar producers. Pulsar's strategies allow changes of a schema, such as a new
// symbol in the middle of an enum, after which some clients return wrong values.

// MayChange reports that an entry has to go through Translate. It neither blocks nor allocates.
func (t *Translator) MayChange(entry []byte) bool {
	return kafkabatch.MayBeConverted(entry) || t.versionToCheck(entry) != kafkabatch.NoVersion
}

// versionToCheck returns the schema version of a Pulsar entry, unless that is known to be harmless.
func (t *Translator) versionToCheck(entry []byte) int64 {
	isAvro := t.declared.Type == schema.Avro && t.decoder != schemacodec.ByFieldNames
	if !isAvro && t.declared.Type != schema.ProtobufNative {
		return kafkabatch.NoVersion
	}
	number := kafkabatch.SchemaVersion(entry)
	if reading, known := t.readings[number]; known && reading == nil {
		return kafkabatch.NoVersion
	}
	return number
}

// checkVersion returns nil unless the consumer would misread a message of the entry.
func (t *Translator) checkVersion(ctx context.Context, entry []byte) ([]byte, error) {
	number := t.versionToCheck(entry)
	if number == kafkabatch.NoVersion {
		return nil, nil
	}
	reading, err := t.readingOf(ctx, number)
	if reading == nil {
		return nil, err
	}
	c := kafkabatch.ParsePulsar(entry)
	if c == nil {
		return nil, nil
	}
	changed := false
	for i := range c.Messages {
		if m := &c.Messages[i]; m.Value != nil {
			m.Fault = misreading(reading, m.Value)
			changed = changed || m.Fault != nil
		}
	}
	if !changed {
		return nil, nil
	}
	rewritten, _ := c.Rewrite(number, t.misfit())
	return rewritten, nil
}

func (t *Translator) readingOf(ctx context.Context, number int64) (schemacodec.Reading, error) {
	if reading, known := t.readings[number]; known {
		return reading, nil
	}
	err := t.prepare(ctx)
	if err == nil && t.numbered(number) == nil {
		err = t.reloadOnce(ctx)
	}
	if err != nil {
		return nil, err
	}
	if t.readings == nil || len(t.readings) >= maxWriters {
		t.readings = map[int64]schemacodec.Reading{}
	}
	t.readings[number] = nil // a version that is deleted cannot be checked
	if v := t.numbered(number); v != nil {
		t.readings[number] = schemacodec.NewReading(v.form().codec, t.own.codec, t.decoder)
	}
	return t.readings[number], nil
}

// misreading takes a Reading that may be nil.
func misreading(reading schemacodec.Reading, payload []byte) error {
	if reading == nil {
		return nil
	}
	if err := reading.Check(payload); err != nil {
		return fmt.Errorf("the consumer's schema would read a wrong value: %w", err)
	}
	return nil
}
