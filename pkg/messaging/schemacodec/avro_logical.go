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
	return unitComparison{}.compare(writer.root, reader.root)
}

// unitComparison has the pairs of types that have been compared, or are being compared.
type unitComparison map[[2]*avroType]bool

func (seen unitComparison) compare(w, r *avroType) (err error) {
	if seen[[2]*avroType{w, r}] {
		return nil
	}
	seen[[2]*avroType{w, r}] = true
	switch {
	case w.Type == "union":
		for _, branch := range w.parts {
			err = cmp.Or(err, seen.compare(branch, r))
		}
	case r.Type == "union":
		if branch := r.branchFor(w); branch != nil {
			return seen.compare(w, branch)
		}
	case len(w.Fields) > 0:
		return seen.compareFields(w, r)
	case w.Type == r.Type && len(w.parts) == 1 && len(r.parts) == 1:
		return seen.compare(w.parts[0], r.parts[0])
	case w.unit() != "" && r.unit() != "" && w.unit() != r.unit():
		return fmt.Errorf("%s would be read as %s", w.unit(), r.unit())
	}
	return err
}

func (seen unitComparison) compareFields(w, r *avroType) error {
	written := map[string]*avroType{}
	for i, field := range w.Fields {
		written[field.Name] = w.parts[i]
	}
	for i, field := range r.Fields {
		for _, name := range append([]string{field.Name}, field.Aliases...) {
			if written[name] == nil {
				continue
			}
			if err := seen.compare(written[name], r.parts[i]); err != nil {
				return fmt.Errorf("field %.200s: %w", field.Name, err)
			}
			break
		}
	}
	return nil
}

// branchFor returns the branch of a union that reads a type, or nil.
func (t *avroType) branchFor(w *avroType) *avroType {
	for _, matches := range []func(*avroType) bool{
		func(b *avroType) bool { return b.Type == w.Type && b.Name == w.Name },
		func(b *avroType) bool { return b.Type == w.Type || w.Type == "int" && b.Type == "long" },
	} {
		if i := slices.IndexFunc(t.parts, matches); i >= 0 {
			return t.parts[i]
		}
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
