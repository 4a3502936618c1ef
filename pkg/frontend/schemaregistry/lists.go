package schemaregistry

import (
	"slices"
	"strings"

	"geminga/pkg/schemas/subjects"
)

// subjectPrefix removes the marks of all contexts and of the default one.
func (c *call) subjectPrefix() string {
	return strings.TrimPrefix(strings.TrimPrefix(c.query.Get("subjectPrefix"), ":*:"), ":.:")
}

func listSubjects(c *call) (any, error) {
	s, err := c.registry.Fresh(c.ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for v := range s.Below(c.subjectPrefix()) {
		if c.shows(v) && (!c.flag("deletedOnly") || s.Newest(v.Subject) == nil) {
			names = append(names, v.Subject)
		}
	}
	return page(c, slices.Compact(names))
}

func listSchemas(c *call) (any, error) {
	s, err := c.registry.Fresh(c.ctx)
	if err != nil {
		return nil, err
	}
	var versions []*subjects.Version
	for v := range s.Below(c.subjectPrefix()) {
		switch n := len(versions); {
		case !c.shows(v):
		case c.flag("latestOnly") && n > 0 && versions[n-1].Subject == v.Subject:
			versions[n-1] = v
		default:
			versions = append(versions, v)
		}
	}
	versions, err = page(c, versions)
	all := make(schemaList, len(versions))
	for i := 0; i < len(all) && err == nil; i++ {
		all[i], err = c.describe(s, versions[i], s.SchemaOf(versions[i]))
	}
	return all, err
}

func listVersions(c *call) (any, error) {
	return c.find(func(s *subjects.State) (any, error) {
		deletedToo := c.flag("deleted") || c.flag("deletedOnly")
		if _, err := s.Version(c.subject, subjects.Latest, deletedToo); err != nil {
			return nil, err
		}
		var numbers []int32
		for _, v := range s.Versions(c.subject, deletedToo) {
			if v.Deleted || !c.flag("deletedOnly") {
				numbers = append(numbers, v.Number)
			}
		}
		return page(c, numbers)
	})
}

func listReferrers(c *call) (any, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	return c.find(func(s *subjects.State) (any, error) {
		v, err := s.Version(c.subject, number, true)
		if err != nil {
			return nil, err
		}
		return page(c, s.ReferencedBy(v, c.flag("deleted")))
	})
}

func listSubjectsOfSchema(c *call) (any, error) {
	return listHolders(c, func(v *subjects.Version) string { return v.Subject })
}

func listVersionsOfSchema(c *call) (any, error) {
	type holder struct {
		Subject string `json:"subject"`
		Version int32  `json:"version"`
	}
	return listHolders(c, func(v *subjects.Version) holder { return holder{v.Subject, v.Number} })
}

func listHolders[T comparable](c *call, show func(*subjects.Version) T) (any, error) {
	return c.find(func(s *subjects.State) (any, error) {
		stored, err := c.schemaIn(s)
		if err != nil {
			return nil, err
		}
		var all []T
		for v := range s.Holders(stored.ID) {
			if c.shows(v) {
				all = append(all, show(v))
			}
		}
		return page(c, slices.Compact(all))
	})
}
