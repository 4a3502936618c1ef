package verification

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/remote/adminclient"
)

// Checkpoint is a place up to which two logs agree. It can be stored as JSON.
type Checkpoint struct {
	// Source and Target are the entries behind which the logs are read on.
	Source Position          `json:"source"`
	Target Position          `json:"target"`
	Result Result            `json:"result"`
	Latest map[string]latest `json:"latest,omitempty"`

	// What the agreement rests on.
	TargetStart   int64            `json:"targetStart"`
	Subscriptions map[string]basis `json:"subscriptions,omitempty"`
}

// latest is the newest entry of another cluster that the source has shown.
type latest struct {
	At        Position `json:"at"` // in that cluster
	Published uint64   `json:"published"`
}

// basis is a subscription as a comparison has found it.
type basis struct {
	Acknowledged Position `json:"acknowledged"` // on the source
	Skipped      string   `json:"skipped"`      // a digest of the ranges
}

func basisOf(s *Subscription) basis {
	return basis{s.Source.Acknowledged, fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, s.Passed.Skipped)))}
}

// Start returns the checkpoint before the first entries.
func Start() Checkpoint {
	return Checkpoint{Source: adminclient.Earliest, Target: adminclient.Earliest}
}

// Holds reports whether the logs still agree up to the checkpoint: the target has deleted nothing, and no subscription can have
// lost one of these entries since.
func (c *Checkpoint) Holds(p *Partition) bool {
	if c.TargetStart != p.TargetStart {
		return false
	}
	return !slices.ContainsFunc(p.Subscriptions, func(s Subscription) bool {
		then, known := c.Subscriptions[s.Name]
		now := basisOf(&s)
		return !known || then.Skipped != now.Skipped || now.Acknowledged.Before(then.Acknowledged) ||
			now.Acknowledged.Before(s.Passed.CarriedFrom)
	})
}

// checkpoint reports false while an entry that has been read is in doubt or at fault, which the next comparison must see again.
func (m *merge) checkpoint() (Checkpoint, bool) {
	if len(m.wanted) > 0 || slices.ContainsFunc(m.result.Problems, func(p Problem) bool { return !p.Acknowledged }) {
		return Checkpoint{}, false
	}
	c := Checkpoint{
		Source: m.sourceAt, Target: m.targetAt, Result: m.result.clone(), Latest: maps.Clone(m.latest),
		TargetStart: m.TargetStart, Subscriptions: map[string]basis{},
	}
	if len(m.early) > 0 {
		c.Target = m.beforeEarly
	}
	for i := range m.Subscriptions {
		c.Subscriptions[m.Subscriptions[i].Name] = basisOf(&m.Subscriptions[i])
	}
	return c, true
}
