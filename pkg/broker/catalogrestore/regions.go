package catalogrestore

import (
	"iter"
	"strings"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/acl"
)

// region is the set of names that the pattern of an ACL covers. Topics have their full names, tenant/namespace/topic.
type region struct {
	resource acl.ResourceType
	name     string
	kind     regionKind
}

// regionKind sorts from wide to narrow.
type regionKind int

const (
	beginsWith  regionKind = iota
	ofNamespace            // the topics of one namespace; the name ends with a slash
	exactly
)

// regionOf takes home for the namespace of the topics whose names have no slash.
func regionOf(p acl.Pattern, home naming.NamespaceName) region {
	name := p.Name
	if p.ResourceType == acl.Topic && !strings.Contains(name, "/") {
		name = home.String() + "/" + name
	}
	switch {
	case p.PatternType == acl.Prefixed:
		return region{p.ResourceType, name, beginsWith}
	case p.ResourceType == acl.Topic && strings.HasSuffix(name, "/"+acl.Wildcard):
		return region{acl.Topic, strings.TrimSuffix(name, acl.Wildcard), ofNamespace}
	case name == acl.Wildcard:
		return region{p.ResourceType, "", beginsWith}
	}
	return region{p.ResourceType, name, exactly}
}

// regionAt returns the topics of a tenant or of a namespace, or one topic.
func regionAt(p keyspace.Path) region {
	name := strings.Join(p, "/")
	switch len(p) {
	case 1:
		return region{acl.Topic, name + "/", beginsWith}
	case 2:
		return region{acl.Topic, name + "/", ofNamespace}
	}
	return region{acl.Topic, name, exactly}
}

func (r region) pattern() acl.Pattern {
	switch {
	case r.kind == beginsWith && r.name != "":
		return acl.Pattern{ResourceType: r.resource, PatternType: acl.Prefixed, Name: r.name}
	case r.kind == exactly:
		return acl.Pattern{ResourceType: r.resource, PatternType: acl.Literal, Name: r.name}
	}
	return acl.Pattern{ResourceType: r.resource, PatternType: acl.Literal, Name: r.name + acl.Wildcard}
}

// around yields the regions that include this one, also itself.
func (r region) around() iter.Seq[region] {
	return func(yield func(region) bool) {
		for n := range len(r.name) + 1 {
			if !yield(region{r.resource, r.name[:n], beginsWith}) {
				return
			}
		}
		if r.resource == acl.Topic {
			namespace := region{acl.Topic, r.name[:strings.LastIndex(r.name, "/")+1], ofNamespace}
			if (r.kind != beginsWith || r.name != namespace.name) && !yield(namespace) {
				return
			}
		}
		if r.kind == exactly {
			yield(r)
		}
	}
}

// aclIndex has bindings by their regions.
type aclIndex map[region][]acl.Binding

func indexOf(bindings []acl.Binding, home naming.NamespaceName) aclIndex {
	index := aclIndex{}
	for _, b := range bindings {
		index.add(b, home)
	}
	return index
}

func (x aclIndex) add(b acl.Binding, home naming.NamespaceName) {
	r := regionOf(b.Pattern, home)
	x[r] = append(x[r], b)
}

// covering returns the bindings that apply to all of a region.
func (x aclIndex) covering(r region) (all []acl.Binding) {
	for outer := range r.around() {
		all = append(all, x[outer]...)
	}
	return all
}
