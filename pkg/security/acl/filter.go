package acl

import (
	"fmt"
	"strings"
)

// Filter finds bindings, as in DescribeAcls and DeleteAcls. A field that is nil or Any matches all.
type Filter struct {
	ResourceType          ResourceType
	PatternType           PatternType
	Name, Principal, Host *string
	Operation             Operation
	Permission            Permission
}

// Everything returns the filter that matches all bindings.
func Everything() Filter {
	return Filter{ResourceType: Any, PatternType: Any, Operation: Any, Permission: Any}
}

// Validate refuses Kafka's value UNKNOWN.
func (f *Filter) Validate() error {
	if f.ResourceType < Any || f.PatternType < Any || f.PatternType > Prefixed || f.Operation < Any || f.Permission < Any {
		return fmt.Errorf("%w: the filter has an unknown type, operation or permission", ErrInvalid)
	}
	return nil
}

// Exact returns the only binding that the filter can match, if it leaves nothing open.
func (f *Filter) Exact() (Binding, bool) {
	if f.Name == nil || f.Principal == nil || f.Host == nil {
		return Binding{}, false
	}
	b := Binding{Pattern{f.ResourceType, f.PatternType, *f.Name}, *f.Principal, *f.Host, f.Operation, f.Permission}
	return b, b.Validate() == nil
}

// Matches compares names as they were written.
func (f *Filter) Matches(b Binding) bool {
	return passes(f.ResourceType, b.ResourceType) && passes(f.Operation, b.Operation) && passes(f.Permission, b.Permission) &&
		passesText(f.Principal, b.Principal) && passesText(f.Host, b.Host) && f.matchesName(b.Pattern)
}

func (f *Filter) matchesName(p Pattern) bool {
	switch {
	case f.PatternType != Match:
		return passes(f.PatternType, p.PatternType) && passesText(f.Name, p.Name)
	case f.Name == nil:
		return true
	}
	name, wildcard := *f.Name, Wildcard
	if i := strings.LastIndex(name, "/"); i >= 0 && p.ResourceType == Topic {
		if !strings.Contains(p.Name, "/") {
			return false
		}
		wildcard = name[:i+1] + Wildcard
	}
	if p.PatternType == Prefixed {
		return strings.HasPrefix(name, p.Name)
	}
	return p.Name == name || p.Name == wildcard
}

func passes[T ~int8](wanted, value T) bool { return wanted == Any || wanted == value }

func passesText(wanted *string, value string) bool { return wanted == nil || *wanted == value }
