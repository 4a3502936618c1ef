package migration

import (
	"fmt"
	"slices"
	"strings"
)

// Level says how much a finding matters.
type Level string

// The levels, the worst first.
const (
	Blocker Level = "blocker" // nothing is copied until it is fixed
	Gap     Level = "gap"     // some messages may not reach Geminga
	Waiting Level = "waiting" // time or another copy resolves it
	Note    Level = "note"
)

// Finding is one problem or remark, with the topics or groups that it applies to.
type Finding struct {
	Level    Level    `json:"level"`
	Text     string   `json:"text"`
	Subjects []string `json:"subjects,omitempty"`
}

func (f Finding) String() string {
	const shown = 3
	switch n := len(f.Subjects); {
	case n == 0:
		return f.Text
	case n > shown:
		return fmt.Sprintf("%s (%s and %d more)", f.Text, strings.Join(f.Subjects[:shown], ", "), n-shown)
	}
	return f.Text + " (" + strings.Join(f.Subjects, ", ") + ")"
}

// Findings are in the order of their levels.
type Findings []Finding

// Add joins findings of the same text.
func (all *Findings) Add(level Level, text string, subjects ...string) {
	i := slices.IndexFunc(*all, func(f Finding) bool { return f.Text == text })
	if i < 0 {
		order := []Level{Blocker, Gap, Waiting, Note}
		i = len(all.Of(order[:slices.Index(order, level)+1]...))
		*all = slices.Insert(*all, i, Finding{Level: level, Text: text})
	}
	f := &(*all)[i]
	for _, subject := range subjects {
		subject = strings.TrimPrefix(subject, "persistent://")
		if n := len(f.Subjects); n == 0 || f.Subjects[n-1] != subject { // the partitions of a topic come one after the other
			f.Subjects = append(f.Subjects, subject)
		}
	}
}

// Of returns those of some levels.
func (all Findings) Of(levels ...Level) Findings {
	return slices.DeleteFunc(slices.Clone(all), func(f Finding) bool { return !slices.Contains(levels, f.Level) })
}

func (all Findings) String() string {
	texts := make([]string, len(all))
	for i, f := range all {
		texts[i] = f.String()
	}
	return strings.Join(texts, " ")
}
