package schemacodec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// checkFloats refuses a text whose floats the library has replaced with other values. It takes null for NaN, makes a large number
// infinite and a small one zero, and chooses the first numeric branch of a union even if a later one is exact.
func (f *avroFormat) checkFloats(text, payload []byte) error {
	if !f.hasFloats {
		return nil
	}
	var given any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&given); err != nil {
		return err
	}
	c := floatChecker{avroSkipper{avroReader{rest: payload}, math.MaxInt}}
	return c.check(f.root, given)
}

// floatChecker reads a payload beside the JSON that it was made of, since only the payload says which branches were chosen.
type floatChecker struct{ avroSkipper }

func (c *floatChecker) check(t *avroType, given any) error {
	members, _ := given.(map[string]any)
	switch t.Type {
	case "float", "double":
		c.skip(t, 0)
		return checkFloat(t.Type, given)
	case "union":
		return c.checkUnion(t, given)
	case "record", "error":
		for i, field := range t.Fields {
			value, present := members[field.Name]
			if !present {
				c.skip(t.parts[i], 0)
			} else if err := c.check(t.parts[i], value); err != nil {
				return fmt.Errorf("field %.200s: %w", field.Name, err)
			}
		}
	case "array", "map":
		return c.checkItems(t, given)
	default:
		c.skip(t, 0)
	}
	return nil
}

func (c *floatChecker) checkItems(t *avroType, given any) error {
	members, _ := given.(map[string]any)
	items, _ := given.([]any)
	for n := c.blockLength(); n > 0; n = c.blockLength() {
		for ; n > 0 && c.err == nil; n-- {
			var item any
			present := len(items) > 0
			if t.Type == "map" {
				item, present = members[string(c.take(c.long()))]
			} else if present {
				item, items = items[0], items[1:]
			}
			if !present {
				c.skip(t.parts[0], 0)
			} else if err := c.check(t.parts[0], item); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *floatChecker) checkUnion(t *avroType, given any) error {
	i, ok := c.choice(len(t.parts))
	if !ok {
		return nil
	}
	members, _ := given.(map[string]any)
	branch := t.parts[i]
	if value, tagged := branch.tagIn(members); tagged {
		return c.check(branch, value)
	}
	if number, isNumber := given.(json.Number); isNumber {
		if exact := t.betterBranch(branch, number); exact != "" {
			return fmt.Errorf(`%.40s would be rounded to a %s; write {%q: %.40[1]s}`, number, branch.Type, exact)
		}
	}
	return c.check(branch, given)
}

// betterBranch returns the type of a branch of a union that keeps more digits of a number than the chosen one, or "".
func (t *avroType) betterBranch(chosen *avroType, number json.Number) string {
	has := func(kind string) bool {
		return slices.ContainsFunc(t.parts, func(b *avroType) bool { return b.Type == kind })
	}
	if chosen.Type != "float" && chosen.Type != "double" {
		return ""
	}
	stored, _ := strconv.ParseFloat(string(number), bitsOf(chosen.Type))
	whole, notWhole := number.Int64()
	if notWhole == nil && strconv.FormatFloat(stored, 'f', 0, 64) != strconv.FormatInt(whole, 10) && has("long") {
		return "long"
	}
	shown, _ := strconv.ParseFloat(strconv.FormatFloat(stored, 'g', -1, bitsOf(chosen.Type)), 64)
	if exact, _ := number.Float64(); exact != shown && has("double") {
		return "double"
	}
	return ""
}

func bitsOf(kind string) int {
	if kind == "float" {
		return 32
	}
	return 64
}

func checkFloat(kind string, given any) error {
	if given == nil {
		return fmt.Errorf(`null is not a %s; for "not a number", write "NaN"`, kind)
	}
	if number, isNumber := given.(json.Number); isNumber {
		if _, err := parseFloat(string(number), bitsOf(kind)); err != nil {
			return fmt.Errorf("%.40s is outside the range of a %s", number, kind)
		}
	}
	return nil
}

// parseFloat also refuses a number that would become zero.
func parseFloat(text string, bits int) (float64, error) {
	f, err := strconv.ParseFloat(text, bits)
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	if err == nil && f == 0 && strings.ContainsAny(mantissa, "123456789") {
		return 0, errors.New("it is too small")
	}
	return f, err
}
