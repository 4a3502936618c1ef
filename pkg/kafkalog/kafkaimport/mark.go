package kafkaimport

import (
	"fmt"
	"strconv"
	"strings"
)

// Config is the name of the topic's config that holds its Mark.
const Config = "geminga.migration"

// Mark says that a topic is being moved. Retention and compaction leave such a topic alone.
type Mark struct {
	Source string // the ids of the cluster and the topic that it is a copy of, with a slash between them
	// Switched says that the topic takes producers, and no more stretches.
	Switched bool
	Ends     int64 // the sum of the source's end offsets at the switch
}

func (m Mark) String() string {
	if m.Switched {
		return fmt.Sprintf("switched:%d:%s", m.Ends, m.Source)
	}
	return "copying:" + m.Source
}

// ParseMark is the reverse of String.
func ParseMark(text string) (_ Mark, ok bool) {
	switch state, rest, _ := strings.Cut(text, ":"); state {
	case "copying":
		return Mark{Source: rest}, rest != ""
	case "switched":
		sum, source, _ := strings.Cut(rest, ":")
		ends, err := strconv.ParseInt(sum, 10, 64)
		return Mark{Source: source, Switched: true, Ends: ends}, err == nil && source != ""
	}
	return Mark{}, false
}

// Copying reports that the topic takes only stretches. It is false for the zero Mark.
func (m Mark) Copying() bool { return m.Source != "" && !m.Switched }
