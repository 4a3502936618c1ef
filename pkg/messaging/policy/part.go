package policy

import (
	"strings"
	"time"
)

// Part says how people write one field of a policy's value. A value that is no object has one part, without Key and Name.
// The console gets parts as JSON.
type Part struct {
	Key   string `json:"key"`             // in the value's JSON
	Name  string `json:"-"`               // in geminga policies
	Label string `json:"label,omitempty"` // in the console, which leaves out a part without one
	Hint  string `json:"hint,omitempty"`

	Type    PartType `json:"type"`
	Unit    int64    `json:"unit,omitempty"` // nanoseconds of a duration, bytes of a size
	Options []Option `json:"options,omitempty"`
	Initial any      `json:"initial,omitempty"` // what the console offers if the part is not set; nil: None, or off

	// NoLimit is the word for a number that is not positive, if that has a meaning. The word is sent as None.
	NoLimit string `json:"noLimit,omitempty"`
	None    int64  `json:"none"`

	ZeroIsLimit bool `json:"-"` // only negative numbers are NoLimit
	Optional    bool `json:"-"` // it is not printed while it is absent, or is a switch that is off
}

// PartType is what kind of value a Part is.
type PartType string

// The types.
const (
	TypeCount    PartType = "count"
	TypeDuration PartType = "duration"
	TypeSize     PartType = "size"
	TypeSwitch   PartType = "switch"
	TypeText     PartType = "text"
	TypeChoice   PartType = "choice" // one of Options
	TypeSet      PartType = "set"    // a list of Options
)

// Option is a value of a choice, with the word for it in geminga policies.
type Option struct {
	Word  string `json:"-"`
	Value string `json:"value"`
}

func count(label string) Part  { return Part{Type: TypeCount, Label: label} }
func toggle(label string) Part { return Part{Type: TypeSwitch, Label: label} }

func size(label string, unit int64) Part { return Part{Type: TypeSize, Label: label, Unit: unit} }

func duration(label string, unit time.Duration) Part {
	return Part{Type: TypeDuration, Label: label, Unit: int64(unit)}
}

func choice(label string, options ...Option) Part {
	return Part{Type: TypeChoice, Label: label, Options: options}
}

// options makes the words from the values, in lower case and with hyphens.
func options[S ~string](values ...S) (all []Option) {
	for _, value := range values {
		all = append(all, Option{strings.ToLower(strings.ReplaceAll(string(value), "_", "-")), string(value)})
	}
	return all
}

// in makes the part a field of an object.
func (p Part) in(name, key string) Part {
	p.Name, p.Key = name, key
	return p
}

func (p Part) or(noLimit string, none int64) Part {
	p.NoLimit, p.None = noLimit, none
	return p
}

func (p Part) withZero() Part {
	p.ZeroIsLimit = true
	return p
}

func (p Part) optional() Part {
	p.Optional = true
	return p
}

func (p Part) initially(value any) Part {
	p.Initial = value
	return p
}

func (p Part) hint(text string) Part {
	p.Hint = text
	return p
}
