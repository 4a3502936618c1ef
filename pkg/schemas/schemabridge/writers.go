package schemabridge

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/schemas/subjects"
)

// maxWriters bounds what a Translator remembers from one entry to the next.
const maxWriters = 256

// writer is a schema that records were written with, as one consumer sees it.
type writer struct {
	form       *form
	version    int64 // by which the consumer asks for it
	ofTopic    bool  // the topic's subject has it
	unreadable error // why the consumer's schema cannot read it

	reading  schemacodec.Reading // nil: the consumer misreads none of its values
	needsOwn bool                // the consumer reads its values rightly only if they are rewritten with its own schema
}

type writerKey struct {
	schema  *subjects.Schema
	message int
}

// writerOf returns no writer if the mark names no message of a Protobuf file.
func (t *Translator) writerOf(ctx context.Context, stored *subjects.Schema, mark schemaid.Mark) (*writer, []byte, error) {
	key, payload := writerKey{schema: stored}, mark.Payload()
	if stored.Type == subjects.Protobuf {
		paths, err := t.pathsIn(ctx, stored)
		t.path, payload = mark.Protobuf(t.path[:0])
		var found bool
		key.message, found = slices.BinarySearchFunc(paths, t.path, slices.Compare)
		if !found {
			return nil, nil, err
		}
	}
	if t.writers[key] == nil {
		w, err := t.newWriter(ctx, key)
		if err != nil {
			return nil, nil, ifRetryable(err)
		}
		t.writers[key] = w
	}
	return t.writers[key], payload, nil
}

func (t *Translator) pathsIn(ctx context.Context, stored *subjects.Schema) ([][]int, error) {
	paths, known := t.files[stored]
	if known {
		return paths, nil
	}
	parsed, err := t.bridge.Subjects.Parse(ctx, t.state, stored)
	if err != nil {
		return nil, ifRetryable(err)
	}
	for _, m := range parsed.Protobuf.Messages() {
		paths = append(paths, m.Path)
	}
	t.files[stored] = paths
	return paths, nil
}

func (t *Translator) newWriter(ctx context.Context, key writerKey) (*writer, error) {
	name, guid := schemaid.OfID(key.schema.ID), key.schema.GUID.String()
	named, err := t.bridge.Named(ctx, name, key.message)
	if err != nil {
		return nil, err
	}
	w := &writer{form: t.bridge.formOf(named), version: kafkabatch.NoVersion, ofTopic: t.state.IsLiveIn(name, t.names)}
	if why := t.checkReadable(w.form); why != nil {
		w.unreadable = fmt.Errorf("the consumer's schema cannot read that with %s: %w", name, why)
	}
	if t.declared.Type != schema.AutoConsume {
		w.reading = schemacodec.NewReading(w.form.codec, t.own.codec, t.decoder)
		w.needsOwn = t.decoder == schemacodec.ByFieldNames && t.own.codec.NeedsOwnSchema(w.form.codec)
	}
	if named.Type == schema.JSON { // JSON needs no writer's schema, and clients could not parse this one
		return w, nil
	}
	same := func(v *version) bool {
		return v.Properties[schema.AdoptedProperty] == guid && v.form().message == w.form.message || v.form().sameAvro(w.form)
	}
	if t.find(same) == nil {
		_ = t.reloadOnce(ctx) // the version that stands for the id does as well
	}
	w.version = schemaid.Version(key.schema.ID, key.message)
	if v := t.find(same); v != nil {
		w.version = v.Version
	}
	return w, nil
}

// checkReadable is needed because some clients fill in zeros for what they do not find.
func (t *Translator) checkReadable(written *form) error {
	switch own := t.own; {
	case t.declared.Type == schema.AutoConsume && written.kind != schema.JSON:
	case written.kind != own.kind:
		return fmt.Errorf("%s is not %s", written.kind, own.kind)
	case written.message != own.message:
		return fmt.Errorf("the message %s is not %s", written.message, own.message)
	case own.avro != nil && written.avro != nil:
		return cmp.Or(own.avro.Reads(written.avro), own.codec.CheckUnits(written.codec))
	}
	return nil
}
