package schemacodec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file has the cases in which Avro's logical types make a wrong number of a right one.

// unit says what a number counts. It is empty for a plain one.
func (t *avroType) unit() string {
	if t.LogicalType == "decimal" {
		return fmt.Sprint("a decimal of scale ", t.Scale)
	}
	return strings.TrimPrefix(t.LogicalType, "local-")
}

// CheckUnits returns an error if a reader with this schema would take a number for another unit than it was written in, as
// milliseconds for microseconds. Avro's rules allow that, and most of its libraries do not convert.
func (c *Codec) CheckUnits(writer *Codec) error { return checkUnits(writer.avro(), c.avro()) }

func checkUnits(writer, reader *avroFormat) error {
	if writer == nil || reader == nil {
		return nil
	}
	return pairTypes(writer, reader).otherUnit
}

func compareUnits(w, r *avroType) error {
	switch {
	case w.unit() == r.unit():
	case w.unit() != "" && r.unit() != "":
		return fmt.Errorf("%s would be read as %s", w.unit(), r.unit())
	case r.LogicalType == "decimal":
		return fmt.Errorf("%s would be read as %s", w.label(), r.unit())
	}
	return nil
}

// checkDecimals refuses a decimal in quotes. Avro's JSON takes a text for the number's bytes, so "9.99" would be 9593306.17.
func (f *avroFormat) checkDecimals(text []byte) error {
	if !f.hasDecimals {
		return nil
	}
	var value any
	_ = json.Unmarshal(text, &value) // the encoder names what is wrong with the text
	number := regexp.MustCompile(`^\s*[-+]?[\d.,]+([eE][-+]?\d+)?\s*$`)
	if quoted := quotedDecimal(f.root, value, number); quoted != "" {
		return fmt.Errorf("write the decimal %.50q without quotes", quoted)
	}
	return nil
}

func quotedDecimal(t *avroType, value any, number *regexp.Regexp) (found string) {
	look := func(t *avroType, value any) { found = cmp.Or(found, quotedDecimal(t, value, number)) }
	text, _ := value.(string)
	items, _ := value.([]any)
	members, _ := value.(map[string]any)
	switch {
	case value == nil:
	case t.LogicalType == "decimal" && number.MatchString(text):
		return text
	case t.Type == "union":
		for _, branch := range t.parts {
			if tagged, ok := branch.tagIn(members); ok {
				return quotedDecimal(branch, tagged, number)
			}
		}
		if branch := t.untaggedBranch(value); branch != nil {
			look(branch, value)
		}
	case t.Type == "array", t.Type == "map":
		for _, item := range slices.AppendSeq(items, maps.Values(members)) {
			look(t.parts[0], item)
		}
	default:
		for i, field := range t.Fields {
			look(t.parts[i], members[field.Name])
		}
	}
	return found
}

// tagIn returns the value of an object that names t as a union's branch.
func (t *avroType) tagIn(members map[string]any) (any, bool) {
	for _, tag := range []string{t.Type, t.Type + "." + t.LogicalType, t.Name, fullName(t.Name, t.Namespace)} {
		if value, ok := members[tag]; ok && len(members) == 1 {
			return value, true
		}
	}
	return nil, false
}

// untaggedBranch returns the first branch of a union that a JSON text, array or object can be of, or nil.
func (t *avroType) untaggedBranch(value any) *avroType {
	var kinds []string
	switch value.(type) {
	case string:
		kinds = []string{"string", "bytes", "fixed"}
	case []any:
		kinds = []string{"array"}
	case map[string]any:
		kinds = []string{"record", "map"}
	}
	if i := slices.IndexFunc(t.parts, func(b *avroType) bool { return slices.Contains(kinds, b.Type) }); i >= 0 {
		return t.parts[i]
	}
	return nil
}
