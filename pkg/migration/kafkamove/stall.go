package kafkamove

import (
	"slices"

	"geminga/pkg/migration"
)

// logOffset is the sum of the offsets of a topic's partitions.
type logOffset int64

// Before implements migration.Position.
func (o logOffset) Before(other logOffset) bool { return o < other }

type (
	delay         = migration.Delay[logOffset]
	stallDetector = migration.StallDetector[logOffset]
)

const (
	recordsBehind   = "Records have not arrived yet."
	groupsOnKafka   = "Groups have members on Kafka."
	groupsOnGeminga = "Groups have members on Geminga. Stop them, so that their final offsets can be copied."
)

func (j *Job) newStallDetector() *stallDetector { return &stallDetector{Limit: j.opts.Patience} }

// delays returns what a command waits for. A topic's backlog and a group that must stop each make progress by themselves.
// Any other finding counts as one delay, so that it is no progress when its subjects take turns.
func (st *Status) delays() []delay {
	all := slices.Clone(st.backlogs)
	for _, f := range st.Findings.Of(migration.Waiting) {
		switch {
		case f.Text == recordsBehind && len(st.backlogs) > 0:
		case f.Text == groupsOnKafka || f.Text == groupsOnGeminga:
			for _, group := range f.Subjects {
				all = append(all, delay{ID: "group " + group, Subject: group, Reason: f.Text})
			}
		default:
			all = append(all, delay{ID: f.Text, Reason: f.String()})
		}
	}
	return all
}
