package subjects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/schemas/schema"
)

// direction is one comparison of a candidate.
type direction struct {
	old      *Schema
	backward bool // the candidate reads
}

// Check says why the subject's level does not allow the candidate as its next version, or nil. A version that the subject has passes.
func (r *Registry) Check(ctx context.Context, s *State, c *Candidate) error {
	subject := c.version.Subject
	if c.Find(s, false) != nil || c.LeftToTopic && !s.UsedByClients(subject) && s.Own(subject).Level == "" {
		return nil
	}
	earlier := slices.DeleteFunc(s.Versions(subject, false), func(v *Version) bool { return c.Schema.Type == JSON && s.IsOutline(v) })
	if !strings.HasSuffix(s.InForce(subject).Level, transitive) {
		earlier = earlier[max(0, len(earlier)-1):]
	}
	for _, v := range slices.Backward(earlier) {
		if err := r.CheckAgainst(ctx, s, c, v); err != nil {
			return err
		}
	}
	return nil
}

// IsOutline reports that a version is the JSON Schema that was made of a topic's Avro definition. It demands nothing, so no real
// JSON Schema could follow it.
func (s *State) IsOutline(v *Version) bool {
	stored := s.SchemaOf(v)
	return v.FromTopic && stored.Type == JSON && schema.OnlyNamesFields(stored.Text)
}

// CheckForTopic is Check for RegisterForTopic. The mode of the whole registry does not stop a topic that has its subject to itself.
func (r *Registry) CheckForTopic(ctx context.Context, s *State, c *Candidate) error {
	if subject := c.version.Subject; s.UsedByClients(subject) || s.Own(subject).Mode != "" {
		if err := s.checkMode(subject, readWrite); err != nil {
			return err
		}
	}
	return r.Check(ctx, s, c)
}

// CheckAgainst is Check with one version.
func (r *Registry) CheckAgainst(ctx context.Context, s *State, c *Candidate, v *Version) error {
	level := s.InForce(v.Subject).Level
	for _, backward := range directionsTable[strings.TrimSuffix(level, transitive)] {
		d := direction{s.SchemaOf(v), backward}
		if err := r.compare(ctx, s, c, d); err != nil {
			return err
		}
		if why := c.verdicts[d]; why != nil && backward {
			return fmt.Errorf("%w: the level is %s, and it cannot read what %s wrote: %w", ErrIncompatible, level, v, why)
		} else if why != nil {
			return fmt.Errorf("%w: the level is %s, and %s cannot read what it writes: %w", ErrIncompatible, level, v, why)
		}
	}
	return nil
}

var directionsTable = map[string][]bool{"BACKWARD": {true}, "FORWARD": {false}, "FULL": {true, false}}

var errNotComparable = errors.New("one of them was imported although it is not valid, so they cannot be compared; " +
	"set the subject's level to NONE to add a version anyway")

// compare gives the candidate a verdict.
func (r *Registry) compare(ctx context.Context, s *State, c *Candidate, d direction) error {
	if _, known := c.verdicts[d]; known || d.old.Digest == c.Schema.Digest {
		return nil
	}
	old, err := r.Parse(ctx, s, d.old)
	if c.Parsed == nil || errors.Is(err, ErrInvalid) {
		c.verdicts[d] = errNotComparable
		return nil
	}
	if err != nil {
		return err
	}
	if err := r.parser.workers.take(ctx); err != nil {
		return err
	}
	defer r.parser.workers.give()
	if d.backward {
		c.verdicts[d] = c.Parsed.reads(old)
	} else {
		c.verdicts[d] = old.reads(c.Parsed)
	}
	return nil
}
