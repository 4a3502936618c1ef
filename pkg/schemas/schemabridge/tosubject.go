package schemabridge

import (
	"context"
	"fmt"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/protofile"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
)

// Adding implements schema.Peer. Only a topic's first version makes a subject: Kafka's consumers of a topic that had a schema
// before the registry was turned on expect no marks.
func (b *Bridge) Adding(ctx context.Context, id schema.ID, added schema.Schema, first bool) error {
	if !b.Active() {
		return nil
	}
	s, err := b.Subjects.Fresh(ctx)
	if err != nil {
		return err
	}
	e := export{Bridge: b, topic: wholeTopic(id)}
	names := b.Subjects.ValueSubjects(e.topic)
	switch v := newest(s, names); {
	case v != nil:
		e.subject = v.Subject
		e.hidden = added.Type == schema.JSON && s.SchemaOf(v).Type == subjects.JSON && s.UsedByClients(v.Subject)
	case first && b.enabled:
		e.subject = names[0]
	default:
		return nil
	}
	if _, err = e.run(ctx, added); isAny(err, subjects.ErrIncompatible, subjects.ErrNotPermitted, subjects.ErrFull) {
		return fmt.Errorf("%w: the subject %q refuses it: %w", schema.ErrIncompatible, e.subject, err)
	}
	return ifRetryable(err)
}

// export gives a version of a topic's schema an id.
type export struct {
	*Bridge
	topic   naming.TopicName
	subject string
	hidden  bool
	imports map[string]subjects.Reference
}

// run returns the mark for the version's messages, or nil if it has no counterpart.
func (e *export) run(ctx context.Context, s schema.Schema) (prefix []byte, err error) {
	content, path := subjects.Content{Type: subjects.Avro, Text: string(s.Data)}, []int(nil)
	switch s.Type {
	case schema.Avro:
	case schema.JSON:
		content.Type = subjects.JSON
		if definition, err := schema.ParseAvroText(content.Text); err == nil { // else it is a JSON Schema already
			content.Text = definition.AsJSONSchema()
		}
	case schema.ProtobufNative:
		file, message, err := protofile.FromNative(s.Data)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", subjects.ErrInvalid, err)
		}
		path, e.imports = message.Path, map[string]subjects.Reference{}
		if id, ok := e.adoptedID(s); ok {
			return schemaid.Prefix(id, path), nil
		}
		if content, err = e.withImports(ctx, file); err != nil {
			return nil, err
		}
	default:
		return nil, nil
	}
	if id, ok := e.adoptedID(s); ok {
		return schemaid.Prefix(id, path), nil
	}
	done, err := e.register(ctx, e.subject, content, e.hidden)
	if err != nil {
		return nil, err
	}
	return schemaid.Prefix(done.Schema.ID, path), nil
}

// adoptedID returns the id of the schema that a version was made of.
func (e *export) adoptedID(s schema.Schema) (int32, bool) {
	var guid schemaid.GUID
	_ = guid.UnmarshalText([]byte(s.Properties[schema.AdoptedProperty])) // no schema has the empty one
	if stored := e.Subjects.Cached().Schema(schemaid.OfGUID(guid)); stored != nil {
		return stored.ID, true
	}
	return 0, false
}

// withImports gives each import a subject of the topic's own, because its producers may not write to the shared ones.
func (e *export) withImports(ctx context.Context, file *protofile.File) (subjects.Content, error) {
	content := subjects.Content{Type: subjects.Protobuf, Text: file.Serialized()}
	for _, imported := range file.Imports() {
		path := imported.Path()
		if _, known := e.imports[path]; !known {
			inner, err := e.withImports(ctx, imported)
			if err != nil {
				return content, err
			}
			done, err := e.register(ctx, e.subject+":"+path+":import", inner, false)
			if err != nil {
				return content, err
			}
			e.imports[path] = subjects.Reference{Name: path, Subject: done.Version.Subject, Version: done.Version.Number}
		}
		content.References = append(content.References, e.imports[path])
	}
	return content, nil
}

func (e *export) register(
	ctx context.Context, subject string, content subjects.Content, hidden bool,
) (subjects.Registered, error) {
	if parsed, _ := subjects.ParseSubject(subject); parsed != subject {
		return subjects.Registered{}, subjects.ErrBadSubject
	}
	s := e.Subjects.Cached()
	c, err := e.Subjects.Prepare(ctx, s, subjects.Request{Content: content, Subject: subject})
	if err != nil {
		return subjects.Registered{}, err
	}
	if v := c.Find(s, hidden); v != nil {
		return subjects.Registered{Version: v, Schema: s.SchemaOf(v)}, nil
	}
	return e.Subjects.RegisterForTopic(ctx, c, e.topic, hidden)
}
