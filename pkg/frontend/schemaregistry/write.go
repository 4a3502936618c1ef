package schemaregistry

import (
	"errors"
	"fmt"

	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/authz"
)

// withCandidate parses the schema in the body. The caller must be allowed to read what it refers to.
func (c *call) withCandidate(use func(*subjects.State, *subjects.Candidate) (any, error)) (any, error) {
	req := subjects.Request{Subject: c.subject, Normalize: c.flag("normalize")}
	if err := c.readBody(&req); err != nil {
		return nil, err
	}
	return c.find(func(s *subjects.State) (any, error) {
		for _, r := range req.References {
			subject, err := subjects.ParseReference(r.Subject, c.subject)
			if v, _ := s.Version(subject, r.Version, true); err == nil && (v == nil || !s.IsReferenced(v)) {
				err = c.authorize(authz.Lookup, subject)
			}
			if err != nil {
				return nil, fmt.Errorf("the reference %.200q: %w", r.Name, err)
			}
		}
		candidate, err := c.registry.Prepare(c.ctx, s, req)
		if err != nil {
			return nil, err
		}
		if candidate.Schema.Descriptor != "" && c.query.Get("format") == "" { // Python keeps the answer, and can parse no text
			c.query.Set("format", "serialized")
		}
		return use(s, candidate)
	})
}

// register needs only the permission to read for a schema that the subject has: serializers register every import each time
// they start. Ids belong to all tenants, so only a superuser may choose one.
func register(c *call) (any, error) {
	return c.withCandidate(func(s *subjects.State, candidate *subjects.Candidate) (any, error) {
		need := authz.Produce
		if candidate.Schema.Imported {
			need = authz.Superuser
		}
		v := candidate.Find(s, false)
		if v != nil && !candidate.Schema.Imported && !v.FromTopic {
			c.Bridge.Remind(c.ctx, v)
			return c.describe(s, v, s.SchemaOf(v))
		}
		c.changes = true
		if err := c.authorize(need, c.subject); err != nil {
			return nil, err
		}
		done, err := c.Bridge.Register(c.ctx, c.subject, candidate)
		if err != nil {
			return nil, err
		}
		return c.describe(s, done.Version, done.Schema)
	})
}

func lookUp(c *call) (any, error) {
	return c.withCandidate(func(s *subjects.State, candidate *subjects.Candidate) (any, error) {
		if _, err := s.Version(c.subject, subjects.Latest, c.flag("deleted")); err != nil {
			return nil, err
		}
		v := candidate.LookUp(s, c.flag("deleted"))
		if v == nil {
			return nil, fmt.Errorf("%w: it is no version of %.300q", subjects.ErrNoSchema, c.subject)
		}
		return c.describe(s, v, s.SchemaOf(v))
	})
}

func checkCompatibility(c *call) (any, error) {
	return c.withCandidate(func(s *subjects.State, candidate *subjects.Candidate) (any, error) {
		err, messages := c.check(s, candidate), []string{}
		if errors.Is(err, subjects.ErrIncompatible) || errors.Is(err, schema.ErrIncompatible) {
			messages, err = append(messages, err.Error()), nil
		}
		answer := map[string]any{"is_compatible": len(messages) == 0}
		if c.flag("verbose") {
			answer["messages"] = messages
		}
		return answer, err
	})
}

// check predicts a registration, unless the path has the number of a version to compare with.
func (c *call) check(s *subjects.State, candidate *subjects.Candidate) (err error) {
	number := int32(subjects.Latest)
	if c.values["version"] != "" {
		if number, err = c.version(); err != nil {
			return err
		}
	}
	if number == subjects.Latest {
		return c.Bridge.Check(c.ctx, s, c.subject, candidate)
	}
	v, _ := s.Version(c.subject, number, false)
	if v == nil {
		return fmt.Errorf("%w: %.300q has no version %d", subjects.ErrNoVersion, c.subject, number)
	}
	return c.registry.CheckAgainst(c.ctx, s, candidate, v)
}

func deleteSubject(c *call) (any, error) {
	return c.registry.DeleteSubject(c.ctx, c.subject, c.flag("permanent"))
}

func deleteVersion(c *call) (any, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	return c.registry.DeleteVersion(c.ctx, c.subject, number, c.flag("permanent"))
}
