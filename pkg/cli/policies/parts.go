package policies

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/policy"
)

// part is a field of a policy. The only part of a policy that is no object has neither name nor field.
type part struct {
	name, field string
	form        string   // for the help, such as DURATION
	words       []string // for completion
	parse       func(text string) (any, error)
	print       func(v any) string // empty: leave the part out
}

func partOf(d policy.Part) (p part) {
	switch d.Type {
	case policy.TypeCount:
		p = count()
	case policy.TypeDuration:
		p = duration(time.Duration(d.Unit))
	case policy.TypeSize:
		p = size(d.Unit)
	case policy.TypeSwitch:
		p = toggle()
	case policy.TypeText:
		p = freeText()
	case policy.TypeChoice:
		p = choice(d.Options)
	case policy.TypeSet:
		p = choice(d.Options).many()
	}
	p.name, p.field = d.Name, d.Key
	if d.NoLimit != "" {
		p = p.or(d.NoLimit, d.None)
	}
	if d.ZeroIsLimit {
		p = p.withZero()
	}
	if d.Optional {
		p = p.optional()
	}
	return p
}

// inUnits rounds up, so that no limit is stricter than it was asked for.
func inUnits(n, unit int64) int64 { return n/unit + min(1, n%unit) }

func duration(unit time.Duration) part {
	return part{form: "DURATION",
		parse: func(text string) (any, error) {
			d, err := units.ParseDuration(text)
			return inUnits(int64(d), int64(unit)), err
		},
		print: func(v any) string {
			const longest = 290 * 365 * 24 * time.Hour // administrators write the largest number for "never"
			return units.Duration(time.Duration(min(numberOf(v), int64(longest/unit))) * unit)
		}}
}

func size(unit int64) part {
	return part{form: "SIZE",
		parse: func(text string) (any, error) {
			n, err := units.ParseSize(text)
			return inUnits(n, unit), err
		},
		print: func(v any) string { return units.Size(min(numberOf(v), math.MaxInt64/unit) * unit) }}
}

func count() part {
	return part{form: "NUMBER",
		parse: func(text string) (any, error) {
			if regexp.MustCompile(`^\d{1,3}([,_]\d{3})+$`).MatchString(text) {
				text = strings.NewReplacer(",", "", "_", "").Replace(text)
			}
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n < 0 {
				return nil, fmt.Errorf("%q is not a whole number", text)
			}
			return n, nil
		},
		print: func(v any) string { return fmt.Sprint(numberOf(v)) }}
}

// or gives a number a word for "no limit", which is sent as none, and printed for all that is not positive.
func (p part) or(word string, none int64) part {
	parse, show := p.parse, p.print
	p.form, p.words = p.form+"|"+word, []string{word}
	p.parse = func(text string) (any, error) {
		if text == word {
			return none, nil
		}
		return parse(text)
	}
	p.print = func(v any) string {
		if numberOf(v) <= 0 {
			return word
		}
		return show(v)
	}
	return p
}

// withZero is for a number of which 0 is a limit.
func (p part) withZero() part {
	show := p.print
	p.print = func(v any) string {
		if numberOf(v) == 0 {
			return "0"
		}
		return show(v)
	}
	return p
}

// optional is for a field that the broker fills in by itself while it is absent, and for a switch that is rarely on.
func (p part) optional() part {
	show := p.print
	p.print = func(v any) string {
		if v == nil || v == false {
			return ""
		}
		return show(v)
	}
	return p
}

func freeText() part {
	return part{form: "NAME",
		parse: func(text string) (any, error) { return text, nil },
		print: func(v any) string {
			text, _ := v.(string)
			return text
		}}
}

func toggle() part {
	return part{form: "on|off", words: []string{"on", "off"},
		parse: func(text string) (any, error) {
			i := slices.Index([]string{"on", "true", "yes", "off", "false", "no"}, strings.ToLower(text))
			if i < 0 {
				return nil, fmt.Errorf("%q is neither on nor off", text)
			}
			return i < 3, nil
		},
		print: func(v any) string {
			if v == true {
				return "on"
			}
			return "off"
		}}
}

// choice understands both the words and the broker's names for them.
func choice(options []policy.Option) (p part) {
	for _, o := range options {
		p.words = append(p.words, o.Word)
	}
	p.form = strings.Join(p.words, "|")
	p.parse = func(text string) (any, error) {
		for _, o := range options {
			if strings.EqualFold(o.Word, text) || strings.EqualFold(o.Value, text) {
				return o.Value, nil
			}
		}
		return nil, fmt.Errorf("%q is not one of %s", text, strings.Join(p.words, ", "))
	}
	p.print = func(v any) string {
		text, _ := v.(string)
		if i := slices.IndexFunc(options, func(o policy.Option) bool { return o.Value == text }); i >= 0 {
			return options[i].Word
		}
		return text
	}
	return p
}

// many makes a list of a choice.
func (p part) many() part {
	parse, show := p.parse, p.print
	p.form += ",..."
	p.parse = func(text string) (any, error) {
		var list []any
		var errs error
		for word := range strings.SplitSeq(text, ",") {
			one, err := parse(word)
			list, errs = append(list, one), errors.Join(errs, err)
		}
		return list, errs
	}
	p.print = func(v any) string {
		list, _ := v.([]any)
		var shown []string
		for _, one := range list {
			shown = append(shown, show(one))
		}
		return strings.Join(shown, ",")
	}
	return p
}
