package acl

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"geminga/pkg/messaging/naming"
)

// ErrInvalid refuses a binding that could never apply, or a filter that has no meaning.
var ErrInvalid = errors.New("invalid ACL")

// maxText bounds the name and the principal of a binding.
const maxText = 1000

// Pattern names one resource or many.
type Pattern struct {
	ResourceType ResourceType `json:"resourceType"`
	PatternType  PatternType  `json:"patternType"`
	Name         string       `json:"name"`
}

// Binding is one ACL.
type Binding struct {
	Pattern
	Principal  string     `json:"principal"`
	Host       string     `json:"host"` // the Wildcard, an IP address, or a range in CIDR notation
	Operation  Operation  `json:"operation"`
	Permission Permission `json:"permission"`
}

func (p Pattern) String() string {
	switch {
	case p.ResourceType == Cluster:
		return "the cluster"
	case p.PatternType == Prefixed:
		return fmt.Sprintf("each %s that begins with %.200q", p.ResourceType, p.Name)
	}
	return fmt.Sprintf("the %s %.200q", p.ResourceType, p.Name)
}

func (b Binding) String() string {
	text := fmt.Sprintf("%s %s on %s for %.200q", b.Permission, b.Operation, b.Pattern, b.Principal)
	if b.Host != Wildcard {
		text += " from " + b.Host
	}
	return text
}

// Compare orders bindings by their resources first.
func Compare(a, b Binding) int {
	return cmp.Or(
		cmp.Compare(a.ResourceType, b.ResourceType), cmp.Compare(a.Name, b.Name), cmp.Compare(a.PatternType, b.PatternType),
		cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Permission, b.Permission), cmp.Compare(a.Operation, b.Operation),
		cmp.Compare(a.Host, b.Host))
}

// Validate returns an ErrInvalid that names the fault.
func (b Binding) Validate() error {
	user, isUser := strings.CutPrefix(b.Principal, UserPrefix)
	switch {
	case b.Operation < All || b.Operation > IdempotentWrite:
		return fmt.Errorf("%w: the operation %s is none of %s", ErrInvalid, b.Operation, strings.Join(operationNames[All:], ", "))
	case b.ResourceType == Subject && b.Operation != All && !slices.Contains(Subject.Operations(), b.Operation):
		return fmt.Errorf("%w: the operations on a subject are %v", ErrInvalid, Subject.Operations())
	case b.Permission != Allow && b.Permission != Deny:
		return fmt.Errorf("%w: the permission must be allow or deny", ErrInvalid)
	case !isUser || !isText(user):
		return fmt.Errorf("%w: the principal %.200q is not User:ROLE, with up to %d bytes of UTF-8", ErrInvalid, b.Principal, maxText)
	case b.Host != Wildcard && !hostsOf(b.Host).IsValid():
		return fmt.Errorf("%w: the host %.200q is not *, an IP address or a range of them", ErrInvalid, b.Host)
	}
	return b.Pattern.validate()
}

func isText(s string) bool { return s != "" && len(s) <= maxText && utf8.ValidString(s) }

func (p Pattern) validate() error {
	switch {
	case p.ResourceType.Operations() == nil:
		return fmt.Errorf("%w: the resource type %s is none of %s", ErrInvalid, p.ResourceType, listOf(resourceNames[Topic:]))
	case p.PatternType != Literal && p.PatternType != Prefixed:
		return fmt.Errorf("%w: the pattern type must be literal or prefixed", ErrInvalid)
	case !isText(p.Name):
		return fmt.Errorf("%w: the resource needs a name of up to %d bytes of UTF-8", ErrInvalid, maxText)
	case p.ResourceType == Cluster && p.Name != ClusterName:
		return fmt.Errorf("%w: the name of the cluster is always %s", ErrInvalid, ClusterName)
	case p.ResourceType == Topic:
		return p.validateTopic()
	case p.ResourceType == Subject:
		return p.validateSubject()
	}
	return nil
}

// validateSubject refuses a name that would cover nothing.
func (p Pattern) validateSubject() error {
	ofTopic := !strings.HasPrefix(p.Name, ":.") && (strings.HasSuffix(p.Name, "-value") || strings.HasSuffix(p.Name, "-key"))
	switch {
	case strings.HasPrefix(p.Name, ":.:"):
		return fmt.Errorf("%w: write %.200q without the mark of the default context", ErrInvalid, p.Name)
	case ofTopic && p.PatternType == Literal:
		return fmt.Errorf("%w: the subject %.200q is named after a topic, and has the permissions of that topic", ErrInvalid, p.Name)
	}
	return nil
}

func (p Pattern) validateTopic() error {
	if strings.Contains(p.Name, "://") {
		return fmt.Errorf("%w: write %.200q as tenant/namespace/topic, without its domain", ErrInvalid, p.Name)
	}
	if p.PatternType == Prefixed {
		return nil
	}
	name, err := naming.ParseTopicName(p.Name)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if name.Partition >= 0 {
		return fmt.Errorf("%w: %.200q is a partition, which has the ACLs of its topic", ErrInvalid, p.Name)
	}
	return nil
}

// hostsOf returns a prefix that is not valid for a text that is no address or range.
func hostsOf(text string) netip.Prefix {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen())
	}
	hosts, _ := netip.ParsePrefix(text)
	return hosts
}

// Reaches reports whether the pattern covers any topic of a namespace, or of a tenant if only that is set. home is the namespace
// of Kafka's clients.
func (p Pattern) Reaches(ns, home naming.NamespaceName) bool {
	name, start := p.Name, ns.String()+"/"
	if !strings.Contains(name, "/") {
		name = home.String() + "/" + name
	}
	if ns.Namespace == "" {
		start = ns.Tenant + "/"
	}
	return p.ResourceType == Topic && (strings.HasPrefix(name, start) || p.PatternType == Prefixed && strings.HasPrefix(start, name))
}

// includes reports whether the binding speaks of an operation. Only an Allow implies other operations.
func (b *Binding) includes(op Operation) bool {
	switch {
	case b.Operation == op || b.Operation == All:
		return true
	case b.Permission == Deny:
		return false
	case op == Describe:
		return b.Operation == Read || b.Operation == Write || b.Operation == Delete || b.Operation == Alter
	}
	return op == DescribeConfigs && b.Operation == AlterConfigs
}
