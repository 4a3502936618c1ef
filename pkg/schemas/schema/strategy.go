package schema

import (
	"geminga/pkg/messaging/policy"
)

// rule is what a strategy demands of a producer's or a consumer's schema.
type rule struct {
	strategy   policy.SchemaStrategy
	producer   bool
	backward   bool // the new schema reads what the old one wrote
	forward    bool // the old schema reads what the new one writes
	transitive bool // of all versions, not only of the latest
}

func producerRule(s policy.SchemaStrategy) rule {
	return rule{
		strategy:   s,
		producer:   true,
		backward:   s != policy.SchemaForward && s != policy.SchemaForwardTransitive,
		forward:    s != policy.SchemaBackward && s != policy.SchemaBackwardTransitive,
		transitive: s == policy.SchemaBackwardTransitive || s == policy.SchemaForwardTransitive || s == policy.SchemaFullTransitive,
	}
}

func consumerRule(s policy.SchemaStrategy) rule {
	return rule{
		strategy: s, backward: true, forward: s == policy.SchemaFullTransitive, transitive: s == policy.SchemaBackwardTransitive || s == policy.SchemaFullTransitive,
	}
}
