package schemaregistry

import (
	"iter"
	"slices"
	"strings"

	"geminga/pkg/schemas/subjects"
)

// matching yields the versions whose subjects begin with subjectPrefix. That is in the default context unless it has the mark of
// another, or ":*:" for all. No prefix means all subjects.
func (c *call) matching(s *subjects.State) iter.Seq[*subjects.Version] {
	given := c.query.Get("subjectPrefix")
	prefix, inAll := strings.CutPrefix(given, ":*:")
	inAll = c.context == "" && (inAll || given == "")
	prefix = strings.TrimPrefix(c.qualify(prefix), subjects.DefaultContext)
	wanted, _ := subjects.SplitContext(prefix)
	start := prefix
	if inAll {
		start = ""
	}
	return func(yield func(*subjects.Version) bool) {
		for v := range s.Below(start) {
			context, local := subjects.SplitContext(v.Subject)
			if matches := inAll && strings.HasPrefix(local, prefix) || !inAll && context == wanted; matches && !yield(v) {
				return
			}
		}
	}
}

func listContexts(c *call) (any, error) {
	s, err := c.registry.Fresh(c.ctx)
	if err != nil {
		return nil, err
	}
	names := []string{"."}
	for _, context := range s.Contexts() {
		names = append(names, strings.Trim(context, ":"))
	}
	return page(c, names)
}

func listSubjects(c *call) (any, error) {
	s, err := c.registry.Fresh(c.ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for v := range c.matching(s) {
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
	for v := range c.matching(s) {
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
		_, holders, err := c.schemaIn(s)
		if err != nil {
			return nil, err
		}
		var all []T
		for _, v := range holders {
			if c.shows(v) {
				all = append(all, show(v))
			}
		}
		return page(c, slices.Compact(all))
	})
}
