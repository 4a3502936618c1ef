package schema

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
)

const (
	kindRecord = "record"
	kindEnum   = "enum"
	kindFixed  = "fixed"
	kindArray  = "array"
	kindMap    = "map"
	kindUnion  = "union"
)

var primitiveNames = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

// avroType is a node of an Avro schema. A named type is one node wherever it is used, so records may form cycles.
type avroType struct {
	kind    string // one of the constants or of primitiveNames
	name    string // with the namespace; of records, enums and fixed
	aliases []string
	extras  string // canonical form of what else counts for equality: logical type, properties, order of symbols

	fields   []avroField
	symbols  map[string]bool
	size     int64
	element  *avroType // of an array or map
	branches []*avroType
	byLabel  map[string]*avroType // the branches

	hasDefault bool // an enum has a symbol for those that it does not know
}

type avroField struct {
	name       string
	aliases    []string
	typ        *avroType
	hasDefault bool
	value      any // the default, which need not fit the type
	extras     string
}

// label is what tells the branches of a union apart.
func (t *avroType) label() string {
	if t.name != "" {
		return t.name
	}
	return t.kind
}

func (t *avroType) String() string {
	if t.size > 0 {
		return fmt.Sprintf("fixed %s of %d bytes", t.name, t.size)
	}
	return strings.TrimSpace(t.kind + " " + t.name)
}

func splitName(full string) (namespace, short string) {
	i := strings.LastIndexByte(full, '.')
	return full[:max(i, 0)], full[i+1:]
}

func shortName(full string) string {
	_, short := splitName(full)
	return short
}

// reachable lists each node once, breadth first, with its place in the list.
func reachable(root *avroType) ([]*avroType, map[*avroType]int) {
	list, place := []*avroType{root}, map[*avroType]int{root: 0}
	add := func(t *avroType) {
		if _, seen := place[t]; t != nil && !seen {
			place[t], list = len(list), append(list, t)
		}
	}
	for i := 0; i < len(list); i++ {
		add(list[i].element)
		for _, b := range list[i].branches {
			add(b)
		}
		for _, f := range list[i].fields {
			add(f.typ)
		}
	}
	return list, place
}

// avroDigest is the same for schemas that Java's Avro calls equal. Docs, aliases and an enum's default do not count.
// Avro's canonical form would not do: it drops defaults and logical types too.
func avroDigest(root *avroType) digest {
	list, place := reachable(root)
	h := sha256.New()
	var b []byte
	write := func(texts ...string) {
		for _, text := range texts {
			b = appendText(b, text)
		}
	}
	for _, t := range list {
		b = append(b[:0], '\n')
		write(t.kind, t.name, t.extras, strconv.Itoa(place[t.element]))
		for _, branch := range t.branches {
			write(strconv.Itoa(place[branch]))
		}
		for _, f := range t.fields {
			write(f.name, f.extras, strconv.Itoa(place[f.typ]))
		}
		h.Write(b)
	}
	return digest(h.Sum(nil))
}
