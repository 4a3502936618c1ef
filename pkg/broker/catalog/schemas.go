package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
)

// SchemaOptions hold for the topics and namespaces whose Policies say nothing else.
type SchemaOptions struct {
	Strategy           policy.SchemaStrategy // schemaCompatibilityStrategy
	DisableAutoUpdate  bool                  // isAllowAutoUpdateSchemaEnabled=false
	ValidationEnforced bool                  // isSchemaValidationEnforced
	Registry           schemabridge.Options
}

// NoVersion is the version of a producer without a schema.
const NoVersion = -1

// Schemas applies the policies of a topic to the schema registry.
type Schemas struct {
	Bridge *schemabridge.Bridge

	registry   *schema.Registry
	policies   *policyWatch
	namespaces *Namespaces
	catalog    *Catalog
}

// SchemaRegistry returns the schemas of all topics.
func (s *Schemas) SchemaRegistry() *schema.Registry { return s.registry }

// SchemaStrategy returns the strategy in force for a topic, which need not exist.
func (s *Schemas) SchemaStrategy(ctx context.Context, name naming.TopicName) (policy.SchemaStrategy, error) {
	_, p, err := s.policies.policiesOf(ctx, name)
	return p.SchemaStrategy, cmp.Or(err, s.namespaces.checkNamespace(ctx, name.NamespaceName()))
}

func (s *Schemas) strategyOf(ctx context.Context, name naming.TopicName) (schemabridge.Strategy, error) {
	own, applied, err := s.policies.policiesOf(ctx, name)
	if err != nil {
		return schemabridge.Strategy{}, err
	}
	namespace, err := s.policies.policiesAt(ctx, namespaceKey(name.NamespaceName()))
	chosen := own.SchemaStrategy != "" || namespace.SchemaStrategy != "" || namespace.AutoUpdateStrategy != ""
	return schemabridge.Strategy{Name: applied.SchemaStrategy, Chosen: chosen},
		cmp.Or(err, s.namespaces.checkNamespace(ctx, name.NamespaceName()))
}

// ForceDeleteSchema removes all versions. Their numbers begin again only if the topic has no messages and no producers, which
// carry them and would be decoded by another schema. isEmpty asks the owners of a topic that exists.
func (s *Schemas) ForceDeleteSchema(ctx context.Context, name naming.TopicName, isEmpty func(naming.TopicName) bool) error {
	id, whole := schema.IDOf(name), name.Partitioned()
	err := s.catalog.CheckTopic(ctx, whole)
	if errors.Is(err, ErrNoSuchTopic) || err == nil && !s.catalog.Scalable.Covers(whole) && isEmpty(whole) {
		_, err = s.registry.Delete(ctx, id, true)
		return err
	}
	if err != nil {
		return err
	}
	exists, err := s.registry.Exists(ctx, id)
	if exists {
		_, err = s.registry.Delete(ctx, id, false)
	}
	return err
}

// ProducerSchema returns the version under which messages of a schema are published; declared is nil for none.
func (s *Schemas) ProducerSchema(ctx context.Context, name naming.TopicName, declared *schema.Schema) (int64, error) {
	return s.versionOf(ctx, name, declared, false)
}

// ReplicatorSchema is ProducerSchema for another cluster's replicator. That cluster has admitted the producers, so only
// compatibility counts.
func (s *Schemas) ReplicatorSchema(ctx context.Context, name naming.TopicName, declared *schema.Schema) (int64, error) {
	return s.versionOf(ctx, name, declared, true)
}

func (s *Schemas) versionOf(ctx context.Context, name naming.TopicName, declared *schema.Schema, replicator bool) (int64, error) {
	registry, id := s.registry, schema.IDOf(name)
	_, p, err := s.policies.policiesOf(ctx, name)
	if err == nil {
		err = s.Bridge.CatchUp(ctx, name)
	}
	switch {
	case err != nil || declared == nil && (replicator || !*p.SchemaValidation):
		return NoVersion, err
	case declared == nil:
		has, err := registry.Exists(ctx, id)
		if has {
			err = fmt.Errorf("%w: %s has a schema and validation is enforced, so producers must have one", schema.ErrIncompatible, name)
		}
		return NoVersion, err
	case *p.AutoUpdateSchema || replicator:
		return registry.Register(ctx, id, *declared, p.SchemaStrategy)
	}
	version, err := registry.Find(ctx, id, *declared)
	if errors.Is(err, schema.ErrNotFound) {
		err = fmt.Errorf("%w: %s has no such version, and schema auto updating is disabled: upload it first",
			schema.ErrIncompatible, name)
	}
	return version, err
}

// TopicUsage decides whether a consumer's schema is accepted on a topic that has none.
type TopicUsage uint8

const (
	// TopicIdle takes the consumer's schema for its own, if the consumer's role may produce.
	TopicIdle TopicUsage = iota
	// TopicUsed has messages or clients, and those are without a schema.
	TopicUsed
	// TopicUsedBeforeSchemas was created by a build that ignored schemas, so its messages may well have the consumer's.
	TopicUsedBeforeSchemas
)

// ConsumerSchema checks whether a consumer with a schema may subscribe. use must be taken before this call: a producer that
// came in between has registered its schema by now.
func (s *Schemas) ConsumerSchema(
	ctx context.Context, id auth.Identity, name naming.TopicName, declared *schema.Schema, use TopicUsage,
) error {
	_, p, err := s.policies.policiesOf(ctx, name)
	if err := cmp.Or(err, s.Bridge.CatchUp(ctx, name)); err != nil {
		return err
	}
	if admitted, err := s.Bridge.AdmitsConsumer(ctx, name, declared); admitted || err != nil {
		return err
	}
	if err := s.registry.CheckConsumer(ctx, schema.IDOf(name), *declared, p.SchemaStrategy); !errors.Is(err, schema.ErrNotFound) {
		return err
	}
	switch err := s.catalog.Authorizer.Authorize(ctx, id, authz.OnTopic(authz.Produce, name, "")); {
	case errors.Is(err, authz.ErrDenied):
		// A version binds the producers, so this role adds none. It is admitted to a topic in use too, or it could not reconnect.
		return s.registry.CheckUpdate(ctx, schema.IDOf(name), *declared, p.SchemaStrategy)
	case err != nil:
		return err
	case use == TopicIdle:
		_, err := s.ProducerSchema(ctx, name, declared)
		return err
	case use == TopicUsedBeforeSchemas || p.SchemaStrategy == policy.SchemaAlwaysCompatible || declared.Type == schema.None:
		return nil
	}
	return fmt.Errorf("%w: %s is in use without a schema, so a consumer cannot give it one", schema.ErrIncompatible, name)
}
