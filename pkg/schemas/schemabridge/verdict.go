package schemabridge

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
)

// This file says which rules a new version must pass: the topic's strategy, the subject's level, or both. That depends on the versions
// and settings that exist, and never on the protocol that brings the new one.

// strategyApplies is false while all versions have come from the registry, unless somebody has chosen a strategy.
func strategyApplies(strategy Strategy, versions []schema.Stored) bool {
	return len(versions) > 0 && strategy.Chosen ||
		slices.ContainsFunc(versions, func(v schema.Stored) bool { return v.Properties[schema.AdoptedProperty] == "" })
}

// leftToTopic gives the value of subjects.Candidate.LeftToTopic. A strategy compares only Avro definitions, so Protobuf files and JSON
// Schemas need the level, unless the topic allows everything or its schema has been deleted.
func leftToTopic(s schema.Schema, strategy Strategy, first bool) bool {
	return first || strategy.Name == policy.SchemaAlwaysCompatible || s.Type != schema.ProtobufNative && !isJSONSchema(s)
}

// isJSONSchema tells the two kinds of definition apart that the type JSON can have. The other is Avro's.
func isJSONSchema(s schema.Schema) bool {
	var outermost struct{ Type string }
	return s.Type == schema.JSON && json.Unmarshal(schema.PlainJSON(s.Data), &outermost) == nil && outermost.Type == "object"
}

// DecidesAlone implements schema.Peer. The strategy always applies to what a subject cannot express: a primitive type, the root message
// of a Protobuf file, and the Avro definition of JSON.
func (b *Bridge) DecidesAlone(ctx context.Context, id schema.ID, added schema.Schema) (bool, error) {
	if !b.Active() || added.Type != schema.Avro && added.Type != schema.ProtobufNative && !isJSONSchema(added) {
		return false, nil
	}
	s, err := b.Subjects.Fresh(ctx)
	if err != nil {
		return false, err
	}
	topic := wholeTopic(id)
	if v := newest(s, b.Subjects.ValueSubjects(topic)); v == nil || !s.UsedByClients(v.Subject) {
		return false, nil
	}
	versions, err := b.topics.All(ctx, id)
	if err != nil || len(versions) == 0 {
		return false, err
	}
	if added.Type == schema.ProtobufNative && versions[len(versions)-1].Type == schema.ProtobufNative {
		return false, nil
	}
	strategy, err := b.strategy(ctx, topic)
	return err == nil && !strategyApplies(strategy, versions), ifRetryable(err)
}

// Check says why Register would refuse a candidate as incompatible, or nil.
func (b *Bridge) Check(ctx context.Context, s *subjects.State, subject string, c *subjects.Candidate) error {
	if err := b.checkStrategy(ctx, s, subject, c); err != nil {
		return err
	}
	return b.Subjects.Check(ctx, s, c)
}

// checkStrategy applies the strategy of the subject's topic, and sets c.LeftToTopic.
func (b *Bridge) checkStrategy(ctx context.Context, s *subjects.State, subject string, c *subjects.Candidate) error {
	topic, ok := b.topicOf(subject)
	if !ok || c.Parsed == nil || c.Find(s, false) != nil {
		return nil
	}
	versions, err := b.topics.All(ctx, schema.IDOf(topic))
	if err != nil {
		return err
	}
	strategy, err := b.strategy(ctx, topic)
	if err != nil {
		return ifRetryable(err)
	}
	asVersion := forTopic(c.Parsed, versions)
	if whole := (schema.Schema{Type: schema.JSON, Data: []byte(c.Schema.Text)}); c.Parsed.JSON != nil && isJSONSchema(whole) {
		asVersion = whole
	}
	c.LeftToTopic = leftToTopic(asVersion, strategy, len(versions) == 0)
	if !strategyApplies(strategy, versions) {
		return nil
	}
	if err := b.topics.CheckStrategy(ctx, schema.IDOf(topic), asVersion, strategy.Name); err != nil {
		return fmt.Errorf("the topic %s has a schema for Pulsar's clients: %w", topic, err)
	}
	return nil
}
