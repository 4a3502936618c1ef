package policy

import (
	"fmt"
	"slices"
)

// SchemaStrategy says which changes of a topic's schema are allowed.
type SchemaStrategy string

// The strategies. The registry takes SchemaUndefined and "" for SchemaFull.
const (
	SchemaUndefined          SchemaStrategy = "UNDEFINED"
	SchemaAlwaysIncompatible SchemaStrategy = "ALWAYS_INCOMPATIBLE"
	SchemaAlwaysCompatible   SchemaStrategy = "ALWAYS_COMPATIBLE"
	SchemaBackward           SchemaStrategy = "BACKWARD"
	SchemaForward            SchemaStrategy = "FORWARD"
	SchemaFull               SchemaStrategy = "FULL"
	SchemaBackwardTransitive SchemaStrategy = "BACKWARD_TRANSITIVE"
	SchemaForwardTransitive  SchemaStrategy = "FORWARD_TRANSITIVE"
	SchemaFullTransitive     SchemaStrategy = "FULL_TRANSITIVE"
)

// SchemaStrategies returns all strategies.
func SchemaStrategies() []SchemaStrategy {
	return []SchemaStrategy{
		SchemaUndefined, SchemaAlwaysIncompatible, SchemaAlwaysCompatible, SchemaBackward, SchemaForward, SchemaFull,
		SchemaBackwardTransitive, SchemaForwardTransitive, SchemaFullTransitive,
	}
}

// ParseSchemaStrategy checks the name of a strategy.
func ParseSchemaStrategy(name string) (SchemaStrategy, error) {
	if !slices.Contains(SchemaStrategies(), SchemaStrategy(name)) {
		return SchemaUndefined, fmt.Errorf("unknown schema compatibility strategy %.40q: it must be one of %v", name, SchemaStrategies())
	}
	return SchemaStrategy(name), nil
}
