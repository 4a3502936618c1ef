package schema

import (
	"context"
	"maps"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/schemaid"
)

// AdoptedProperty has the GUID of the schema that a version was made of. Only Adopt sets it.
const AdoptedProperty = "registry.guid"

// Peer is the registry of Kafka's clients.
type Peer interface {
	// Adding is called before Register adds a version, perhaps more than once, and may refuse it.
	Adding(ctx context.Context, id ID, s Schema, first bool) error
	// CheckAdding returns the error that Adding would, and changes nothing.
	CheckAdding(ctx context.Context, id ID, s Schema, first bool) error
	// DecidesAlone reports that the topic's strategy does not apply to s, because the peer's own rules take its place.
	DecidesAlone(ctx context.Context, id ID, s Schema) (bool, error)
	// Named returns the schema that a schemaid.Version stands for, or ErrNotFound.
	Named(ctx context.Context, name schemaid.Name, message int) (Schema, error)
}

// Join must be called before the registry is used.
func (r *Registry) Join(p Peer) { r.peer = p }

// Adopt is Register for a schema that the peer has admitted.
func (r *Registry) Adopt(ctx context.Context, id ID, s Schema, guid string) error {
	s.Properties = map[string]string{AdoptedProperty: guid}
	_, err := r.register(ctx, id, s, policy.SchemaAlwaysCompatible, nil)
	return err
}

// withoutOrigin is needed because clients copy the properties of one version to the next.
func (s Schema) withoutOrigin() Schema {
	if _, has := s.Properties[AdoptedProperty]; has {
		s.Properties = maps.Clone(s.Properties)
		delete(s.Properties, AdoptedProperty)
	}
	return s
}
