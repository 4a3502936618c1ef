package acl

import (
	"fmt"
	"slices"
	"strings"
)

// The numbers of these four types are those of Kafka's protocol. As text, they have Kafka's names in lower case with hyphens.
type (
	// ResourceType is the kind of thing that a binding is about.
	ResourceType int8
	// PatternType says how a binding's name is compared.
	PatternType int8
	// Operation is what a client does with a resource.
	Operation int8
	// Permission is Allow or Deny.
	Permission int8
)

// Any stands for each value of any of the four types, in a Filter.
const Any = 1

// The types of resources.
const (
	Topic ResourceType = iota + 2
	Group
	Cluster
	TransactionalID
	// Subject is one of the schema registry. Kafka has no such type, and its requests neither see nor change these ACLs.
	Subject ResourceType = 100
)

// The types of patterns. Match is only for filters, and finds all bindings that cover a name.
const (
	Match PatternType = iota + 2
	Literal
	Prefixed
)

// The operations.
const (
	All Operation = iota + 2
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
)

// The permissions.
const (
	Deny Permission = iota + 2
	Allow
)

const (
	// Wildcard stands for all names, users or hosts.
	Wildcard = "*"
	// ClusterName is the name of the only resource of the type Cluster.
	ClusterName = "kafka-cluster"
	// UserPrefix and a role make a principal.
	UserPrefix = "User:"
	// Anonymous is Kafka's name for a client without credentials.
	Anonymous = "ANONYMOUS"
)

var (
	resourceNames   = []string{Any: "any", "topic", "group", "cluster", "transactional-id", Subject: "subject"}
	patternNames    = []string{Any: "any", "match", "literal", "prefixed"}
	permissionNames = []string{Any: "any", "deny", "allow"}
	operationNames  = []string{
		Any: "any", "all", "read", "write", "create", "delete", "alter", "describe", "cluster-action", "describe-configs",
		"alter-configs", "idempotent-write",
	}
)

func nameOf[T ~int8](names []string, value T) string {
	if value < Any || int(value) >= len(names) || names[value] == "" {
		return fmt.Sprint(int8(value))
	}
	return names[value]
}

func listOf(names []string) string {
	return strings.Join(strings.Fields(strings.Join(names, " ")), ", ")
}

// parse also takes the spellings of Kafka's tools, such as DescribeConfigs and DESCRIBE_CONFIGS.
func parse[T ~int8](names []string, text []byte, value *T) error {
	letters := func(s string) string { return strings.ReplaceAll(strings.ReplaceAll(s, "-", ""), "_", "") }
	wanted := letters(strings.TrimSpace(string(text)))
	i := slices.IndexFunc(names, func(name string) bool { return name != "" && strings.EqualFold(letters(name), wanted) })
	if i < Any {
		return fmt.Errorf("%w: %.50q is none of %s", ErrInvalid, text, listOf(names[Any+1:]))
	}
	*value = T(i)
	return nil
}

func (t ResourceType) String() string { return nameOf(resourceNames, t) }
func (t PatternType) String() string  { return nameOf(patternNames, t) }
func (o Operation) String() string    { return nameOf(operationNames, o) }
func (p Permission) String() string   { return nameOf(permissionNames, p) }

// MarshalText implements encoding.TextMarshaler.
func (t ResourceType) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *ResourceType) UnmarshalText(text []byte) error { return parse(resourceNames, text, t) }

// MarshalText implements encoding.TextMarshaler.
func (t PatternType) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *PatternType) UnmarshalText(text []byte) error { return parse(patternNames, text, t) }

// MarshalText implements encoding.TextMarshaler.
func (o Operation) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (o *Operation) UnmarshalText(text []byte) error { return parse(operationNames, text, o) }

// MarshalText implements encoding.TextMarshaler.
func (p Permission) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Permission) UnmarshalText(text []byte) error { return parse(permissionNames, text, p) }

// Operations returns those that Kafka knows on a type of resource.
func (t ResourceType) Operations() []Operation {
	switch t {
	case Topic:
		return []Operation{Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs}
	case Group:
		return []Operation{Read, Delete, Describe, DescribeConfigs, AlterConfigs}
	case Cluster:
		return []Operation{Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite}
	case Subject:
		return []Operation{Read, Write, Delete, AlterConfigs}
	case TransactionalID:
		return []Operation{Write, Describe}
	}
	return nil
}
