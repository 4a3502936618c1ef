package kafkaimport

import (
	"fmt"
	"strconv"
	"strings"
)

// Config is the name of the topic's config that holds its Mark.
const Config = "geminga.migration"

// Mark says that a topic is being migrated. Retention and compaction leave such a topic alone.
type Mark struct {
	Source string // the ids of the cluster and the topic that it is a copy of, with a slash between them
	// Switched says that the topic takes producers, and no more stretches.
	Switched bool
	Closed   Closure // empty: the migration goes on
	Ends     int64   // the sum of the source's end offsets at the switch
}

// Closure says why a topic takes neither producers nor stretches.
type Closure string

// The closures.
const (
	Cancelled  Closure = "cancelled"   // it was never switched, so the copy can be resumed
	Stopped    Closure = "stopped"     // it was switched, and Kafka may lack its newest records
	RolledBack Closure = "rolled-back" // it was switched, and Kafka has all its records
)

// String writes a closed mark as a copy from a source that no stretch with records names. So a broker that knows no closures
// refuses producers too.
func (m Mark) String() string {
	if m.Switched {
		return fmt.Sprintf("switched:%d:%s", m.Ends, m.Source)
	}
	return "copying:" + m.ImportSource()
}

// ImportSource returns the Source that a stretch must name. It is empty if the topic takes producers.
func (m Mark) ImportSource() string {
	switch {
	case m.Switched:
		return ""
	case m.Closed != "":
		return fmt.Sprintf("%s:%d:%s", m.Closed, m.Ends, m.Source)
	}
	return m.Source
}

// ClosureOf returns the closure that an ImportSource names, if any.
func ClosureOf(importSource string) Closure {
	switch word, _, _ := strings.Cut(importSource, ":"); Closure(word) {
	case Cancelled, Stopped, RolledBack:
		return Closure(word)
	}
	return ""
}

// ParseMark is the reverse of String.
func ParseMark(text string) (m Mark, ok bool) {
	state, rest, _ := strings.Cut(text, ":")
	switch {
	case state == "switched":
		m.Switched = true
	case state != "copying":
		return Mark{}, false
	case ClosureOf(rest) == "":
		return Mark{Source: rest}, rest != ""
	default:
		m.Closed = ClosureOf(rest)
		_, rest, _ = strings.Cut(rest, ":")
	}
	sum, source, _ := strings.Cut(rest, ":")
	ends, err := strconv.ParseInt(sum, 10, 64)
	m.Source, m.Ends = source, ends
	return m, err == nil && source != ""
}

// Copying reports that the topic takes only stretches. It is false for the zero Mark.
func (m Mark) Copying() bool { return m.Source != "" && !m.Switched && m.Closed == "" }

// WasSwitched reports that producers may have written to the topic.
func (m Mark) WasSwitched() bool { return m.Switched || m.Closed == Stopped || m.Closed == RolledBack }
