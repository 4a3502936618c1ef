package kafkamove

import (
	"context"
	"fmt"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// Kafka does not show whether retention or DeleteRecords has moved a partition's start. Retention is suspended on Geminga, and a
// deletion may be required by law, so until the switch the copy's start follows Kafka's.

const (
	deletionsBehind = "Records that Kafka has deleted are not deleted on Geminga yet."
	deletionsKept   = "Geminga keeps records that Kafka has deleted, because the topic is switched, its retention was changed on " +
		"Geminga, or a group on Geminga has not read them. If they must be erased, delete them there with DeleteRecords."
)

// planDeletions sets how far each partition's start on Geminga may move.
func (s *survey) planDeletions() {
	for _, p := range s.partitions() {
		p.deleteBefore = p.targetStart
		// Where the copy has not reached Kafka's start, checkStarts decides.
		if t := p.topic; t.mark.Copying() && !t.blocked && t.deletes && !t.hasOwnRetention && p.copied >= p.start {
			p.deleteBefore = max(p.targetStart, p.start)
		}
	}
	for id, g := range s.targetGroups {
		for name, c := range g.Offsets {
			onKafka, known := s.groups[id].Offsets[name]
			if p := s.partition(name); p != nil && (g.Active || !known || c.Offset > onKafka.Offset) { // it reads on Geminga
				p.deleteBefore = max(p.targetStart, min(p.deleteBefore, c.Offset))
			}
		}
	}
}

func (j *Job) copyDeletions(ctx context.Context, s *survey) error {
	starts := map[kafkaclient.Partition]int64{}
	for _, p := range s.partitions() {
		if p.deleteBefore > p.targetStart && !p.topic.blocked {
			starts[p.Partition] = p.deleteBefore
		}
	}
	if len(starts) == 0 {
		return nil
	}
	switch err := j.geminga.DeleteRecords(ctx, starts); {
	case retryable(err):
		return err
	case err != nil:
		s.findings.Add(migration.Blocker, "Geminga refuses to delete records that Kafka has deleted.", err.Error())
		return nil
	}
	for name, start := range starts {
		s.partition(name).targetStart = start
	}
	return nil
}

// reportDeletions names the records that only Geminga still has. goal is the partition in an earlier survey.
func (p *partition) reportDeletions(goal *partition, findings *migration.Findings) {
	report := func(level migration.Level, text string, from, until int64) {
		if from < until {
			findings.Add(level, text, fmt.Sprintf("%v: offsets %d to %d", p.Partition, from, until-1))
		}
	}
	if !p.topic.begun() || p.topic.blocked || !p.topic.deletes {
		return
	}
	report(migration.Waiting, deletionsBehind, p.targetStart, min(p.deleteBefore, goal.start))
	if p.copied >= p.start {
		report(migration.Note, deletionsKept, p.deleteBefore, p.start)
	}
}
