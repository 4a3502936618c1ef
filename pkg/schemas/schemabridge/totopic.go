package schemabridge

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/protofile"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/storage/metastore"
)

// topicOf returns false for a subject that does not describe the values of a topic.
func (b *Bridge) topicOf(subject string) (naming.TopicName, bool) {
	topic, named := b.Subjects.TopicOf(subject)
	return topic, named && slices.Contains(b.Subjects.ValueSubjects(topic), subject)
}

// Register adds a version to a subject, and to the topic whose values that describes.
func (b *Bridge) Register(ctx context.Context, subject string, c *subjects.Candidate) (done subjects.Registered, err error) {
	if !c.Schema.Imported {
		if err := b.checkStrategy(ctx, b.Subjects.Cached(), subject, c); err != nil {
			return done, err
		}
	}
	done, err = b.Subjects.Register(ctx, c)
	if topic, ok := b.topicOf(subject); ok && err == nil {
		err = b.adopt(ctx, b.Subjects.Cached(), topic, done.Version)
	}
	return done, err
}

// ifRetryable drops an error that a second attempt would meet again.
func ifRetryable(err error) error {
	if metastore.RetryableLocally(err) {
		return err
	}
	return nil
}

// forTopic chooses of a Protobuf file the message that the topic has had last, or else the first. A JSON Schema has no
// counterpart, and becomes one that only has the type.
func forTopic(p *subjects.Parsed, earlier []schema.Stored) schema.Schema {
	switch {
	case p.Avro != nil:
		return schema.Schema{Type: schema.Avro, Data: []byte(p.Avro.Whole)}
	case p.JSON != nil:
		return schema.Schema{Type: schema.JSON, Data: []byte(`{"type":"object"}`)}
	}
	names := []string{""}
	if n := len(earlier); n > 0 {
		names = []string{earlier[n-1].RootMessage(), ""}
	}
	for _, name := range names {
		if m, err := p.Protobuf.Message(name); err == nil {
			return native(m)
		}
	}
	return schema.Schema{Type: schema.ProtobufNative} // which is invalid
}

func native(m protofile.Message) schema.Schema {
	return schema.Schema{Type: schema.ProtobufNative, Data: m.Native()}
}

// adopt gives a topic a version of its subject, or all if it has none. It skips what a topic cannot have, such as a union.
func (b *Bridge) adopt(ctx context.Context, s *subjects.State, topic naming.TopicName, v *subjects.Version) error {
	if v.FromTopic || v.Deleted || s.SchemaOf(v) == nil || s.SchemaOf(v).Type == subjects.JSON {
		return nil
	}
	if _, err := b.strategy(ctx, topic); err != nil { // without a namespace, nothing would ever delete the schema
		return ifRetryable(err)
	}
	earlier, err := b.topics.All(ctx, schema.IDOf(topic))
	if err != nil {
		return err
	}
	versions := []*subjects.Version{v}
	if len(earlier) == 0 {
		versions = s.Versions(v.Subject, false)
	}
	for _, v := range versions {
		parsed, err := b.Subjects.Parse(ctx, s, s.SchemaOf(v))
		if err == nil && parsed.JSON == nil {
			err = b.topics.Adopt(ctx, schema.IDOf(topic), forTopic(parsed, earlier), s.SchemaOf(v).GUID.String())
		}
		if err != nil && !errors.Is(err, schema.ErrInvalid) && !errors.Is(err, subjects.ErrInvalid) {
			return err
		}
	}
	return nil
}

// CatchUp gives a topic the newest version of its subject. It lacks that if it has been deleted and created again, if its
// namespace came later, or if a broker has stopped in the middle of Register.
func (b *Bridge) CatchUp(ctx context.Context, topic naming.TopicName) error {
	s := b.Subjects.Cached()
	if v := newest(s, b.Subjects.ValueSubjects(topic)); v != nil {
		return b.adopt(ctx, s, topic, v)
	}
	return nil
}

// Remind is CatchUp for a client that registers what a subject has. That client needs nothing of the topic, and is not failed.
func (b *Bridge) Remind(ctx context.Context, v *subjects.Version) {
	if topic, ok := b.topicOf(v.Subject); ok {
		ctx, cancel := context.WithTimeout(ctx, metastore.Timeout)
		defer cancel()
		_ = b.CatchUp(ctx, topic)
	}
}

// AdmitsConsumer reports that the topic's subject has what its versions cannot show: a JSON Schema for a consumer of JSON, or
// the consumer's message elsewhere in a Protobuf file.
func (b *Bridge) AdmitsConsumer(ctx context.Context, topic naming.TopicName, declared *schema.Schema) (bool, error) {
	if !b.Active() || declared.Type != schema.JSON && declared.Type != schema.ProtobufNative {
		return false, nil
	}
	s, err := b.Subjects.Fresh(ctx)
	if err != nil {
		return false, err
	}
	v := newest(s, b.Subjects.ValueSubjects(topic))
	if v == nil || v.FromTopic {
		return false, nil
	}
	switch parsed, err := b.Subjects.Parse(ctx, s, s.SchemaOf(v)); {
	case err != nil:
		return false, ifRetryable(err)
	case parsed.Protobuf != nil:
		wanted := declared.RootMessage()
		return slices.ContainsFunc(parsed.Protobuf.Messages(), func(m protofile.Message) bool { return m.Name == wanted }), nil
	case parsed.JSON == nil || declared.Type != schema.JSON:
		return false, nil
	}
	has, err := b.topics.Exists(ctx, schema.IDOf(topic))
	return !has, err
}

// JSONSchemaOf returns the answer for the version schemaid.JSONSchema, or schema.ErrNotFound.
func (b *Bridge) JSONSchemaOf(ctx context.Context, topic naming.TopicName) (none schema.Stored, _ error) {
	if !b.Active() {
		return none, schema.ErrNotFound
	}
	s, err := b.Subjects.Recent(ctx)
	if err != nil {
		return none, err
	}
	v := newest(s, b.Subjects.ValueSubjects(wholeTopic(schema.IDOf(topic))))
	if v == nil || s.SchemaOf(v).Type != subjects.JSON {
		return none, schema.ErrNotFound
	}
	parsed, err := b.Subjects.Parse(ctx, s, s.SchemaOf(v))
	if errors.Is(err, subjects.ErrInvalid) {
		return none, schema.ErrNotFound
	}
	if err != nil {
		return none, err
	}
	return schema.Stored{Schema: schema.Schema{Type: schema.JSON, Data: parsed.JSON.Bundle()}, Version: schemaid.JSONSchema}, nil
}

// Named implements schema.Peer.
func (b *Bridge) Named(ctx context.Context, name schemaid.Name, message int) (none schema.Schema, _ error) {
	if !b.Active() {
		return none, schema.ErrNotFound
	}
	s, err := b.Subjects.Having(ctx, name)
	if err != nil {
		return none, err
	}
	stored := s.Schema(name)
	if stored == nil {
		return none, schema.ErrNotFound
	}
	parsed, err := b.Subjects.Parse(ctx, s, stored)
	if err != nil {
		return none, err
	}
	found := forTopic(parsed, nil)
	if parsed.Protobuf != nil {
		messages := parsed.Protobuf.Messages()
		if message >= len(messages) {
			return none, schema.ErrNotFound
		}
		found = native(messages[message])
	}
	found.Properties = map[string]string{schemaid.IDProperty: fmt.Sprint(stored.ID)}
	return found, nil
}
