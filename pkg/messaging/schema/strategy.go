package schema

import (
	"fmt"
	"slices"
)

// Strategy says which changes of a topic's schema are allowed.
type Strategy string

// The strategies. The registry takes Undefined and "" for Full.
const (
	Undefined          Strategy = "UNDEFINED"
	AlwaysIncompatible Strategy = "ALWAYS_INCOMPATIBLE"
	AlwaysCompatible   Strategy = "ALWAYS_COMPATIBLE"
	Backward           Strategy = "BACKWARD"
	Forward            Strategy = "FORWARD"
	Full               Strategy = "FULL"
	BackwardTransitive Strategy = "BACKWARD_TRANSITIVE"
	ForwardTransitive  Strategy = "FORWARD_TRANSITIVE"
	FullTransitive     Strategy = "FULL_TRANSITIVE"
)

var strategyNames = []Strategy{
	Undefined, AlwaysIncompatible, AlwaysCompatible, Backward, Forward, Full, BackwardTransitive, ForwardTransitive, FullTransitive,
}

// ParseStrategy checks the name of a strategy.
func ParseStrategy(name string) (Strategy, error) {
	if !slices.Contains(strategyNames, Strategy(name)) {
		return Undefined, fmt.Errorf("%w %.40q: it must be one of %v", errUnknownStrategy, name, strategyNames)
	}
	return Strategy(name), nil
}

// rule is what a strategy demands of a producer's or a consumer's schema.
type rule struct {
	strategy   Strategy
	producer   bool
	backward   bool // the new schema reads what the old one wrote
	forward    bool // the old schema reads what the new one writes
	transitive bool // of all versions, not only of the latest
}

func (s Strategy) forProducer() rule {
	return rule{
		strategy:   s,
		producer:   true,
		backward:   s != Forward && s != ForwardTransitive,
		forward:    s != Backward && s != BackwardTransitive,
		transitive: s == BackwardTransitive || s == ForwardTransitive || s == FullTransitive,
	}
}

func (s Strategy) forConsumer() rule {
	return rule{
		strategy: s, backward: true, forward: s == FullTransitive, transitive: s == BackwardTransitive || s == FullTransitive,
	}
}
