package schemabridge

import (
	"cmp"
	"context"
	"errors"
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
	// The check comes first, so that a refused Protobuf file leaves no subjects of its imports behind.
	if err := b.CheckAdding(ctx, id, added, first); err != nil {
		return err
	}
	return (&export{Bridge: b, topic: wholeTopic(id)}).offer(ctx, added, first)
}

// CheckAdding implements schema.Peer.
func (b *Bridge) CheckAdding(ctx context.Context, id schema.ID, added schema.Schema, first bool) error {
	return (&export{Bridge: b, topic: wholeTopic(id), dryRun: true}).offer(ctx, added, first)
}

// export gives a version of a topic's schema an id.
type export struct {
	*Bridge
	topic       naming.TopicName
	subject     string
	hidden      bool
	leftToTopic bool // see subjects.Candidate
	dryRun      bool
	imports     map[string]subjects.Reference
}

// errWouldAdd is how a dry run ends for a schema that is allowed and has no id yet.
var errWouldAdd = errors.New("the schema would be added")

// offer gives the topic's subject a version that is about to be added to the topic, and returns the subject's refusal.
func (e *export) offer(ctx context.Context, added schema.Schema, first bool) error {
	if !e.Active() {
		return nil
	}
	s, err := e.Subjects.Fresh(ctx)
	if err != nil {
		return err
	}
	names := e.Subjects.ValueSubjects(e.topic)
	v := newest(s, names)
	switch {
	case v != nil:
		e.subject = v.Subject
		e.hidden = wouldDisplace(added, s, v)
	case first && e.enabled:
		e.subject = names[0]
	default:
		return nil
	}
	strategy, err := e.strategy(ctx, e.topic)
	if err := ifRetryable(err); err != nil {
		return err
	}
	e.leftToTopic = leftToTopic(added, strategy, first)
	switch _, err = e.run(ctx, added); {
	case isAny(err, subjects.ErrIncompatible, subjects.ErrNotPermitted, subjects.ErrFull):
		return fmt.Errorf("%w: the subject %q refuses it: %w", schema.ErrIncompatible, e.subject, err)
	case errors.Is(err, subjects.ErrInvalid) && v != nil && (s.UsedByClients(e.subject) || isJSONSchema(added)):
		return fmt.Errorf("%w: the subject %q refuses it: %w", schema.ErrInvalid, e.subject, err)
	}
	return ifRetryable(err)
}

// wouldDisplace reports that the outline which is made for a topic's schema would take the place of a real JSON Schema.
func wouldDisplace(added schema.Schema, s *subjects.State, newest *subjects.Version) bool {
	return added.Type == schema.JSON && !isJSONSchema(added) && s.SchemaOf(newest).Type == subjects.JSON && !s.IsOutline(newest)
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
		content, err = e.withImports(ctx, file)
		if errors.Is(err, errWouldAdd) {
			c := subjects.Unregistered(e.subject, file)
			c.LeftToTopic = e.leftToTopic
			return nil, cmp.Or(e.Subjects.CheckForTopic(ctx, e.Subjects.Cached(), c), errWouldAdd)
		}
		if err != nil {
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
	c.LeftToTopic = e.leftToTopic || subject != e.subject // an import is compared as a part of the file that uses it
	switch {
	case !e.dryRun:
		return e.Subjects.RegisterForTopic(ctx, c, e.topic, hidden)
	case hidden:
		return subjects.Registered{}, errWouldAdd
	}
	return subjects.Registered{}, cmp.Or(e.Subjects.CheckForTopic(ctx, s, c), errWouldAdd)
}
