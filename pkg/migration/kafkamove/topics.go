package kafkamove

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

const copyAgain = " Delete the topic on Geminga, and copy it again."

func (t *topic) asNew() kafkaclient.NewTopic {
	configs := maps.Clone(t.configs)
	configs[kafkaimport.Config] = kafkaimport.Mark{Source: t.source}.String()
	return kafkaclient.NewTopic{Name: t.name, Partitions: len(t.partitions), Replicas: cmp.Or(t.Replicas, -1), Configs: configs}
}

func (s *survey) absent() (all []kafkaclient.NewTopic) {
	for _, t := range s.topics {
		if t.targetPartitions == 0 && !t.blocked {
			all = append(all, t.asNew())
		}
	}
	return all
}

func (j *Job) checkTopics(ctx context.Context, s *survey) error {
	if err := j.create(ctx, s, true); err != nil {
		return err
	}
	for _, t := range s.topics {
		if t.targetConfigs != nil && !t.mark.WasSwitched() {
			t.compareConfigs(s.journal, j.defaults, &s.findings)
		}
		if text := t.blocker(); text != "" {
			t.blocked = true
			s.findings.Add(migration.Blocker, text, t.name)
		} else if t.writtenLate() {
			s.findings.Add(migration.Gap, "Kafka has got records after the switch. Stop their producer, and send them to Geminga again.",
				t.name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.marks)) {
		if !s.sourceNames[name] && j.opts.selects(name) {
			s.findings.Add(migration.Note, "Kafka no longer has the topic. Geminga keeps its copy.", name)
		}
	}
	s.checkStarts(j.opts.AcceptGaps)
	s.planDeletions()
	return nil
}

// blocker says why a topic cannot be copied, if it cannot.
func (t *topic) blocker() string {
	hasRecords := slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.copied > 0 })
	switch {
	case !t.begun() && hasRecords:
		return "Geminga has records under this name. Delete the topic there, or leave it out with --exclude if it is moved already."
	case t.isReplaced():
		return "Geminga has the copy of another topic of this name, or of an earlier one." + copyAgain
	case t.mark.Closed == kafkaimport.Stopped:
		return "The topic is stopped, and Kafka may lack its newest records. Run rollback."
	case t.mark.Closed == kafkaimport.RolledBack:
		return "The topic was rolled back, so its offsets differ between the clusters." + copyAgain
	case t.mark.Switched:
	case t.targetPartitions > len(t.partitions):
		return "Geminga's topic has more partitions than Kafka's." + copyAgain
	case slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.copied > p.end }):
		return "Kafka lacks records that were copied: it has lost them in an unclean election, or the topic was created again." + copyAgain
	}
	return ""
}

// isReplaced reports that the topic on Kafka is another one than that which was copied.
func (t *topic) isReplaced() bool { return t.begun() && t.mark.Source != t.source || t.recreated }

// checkStarts finds the partitions in which Kafka has deleted records that were not copied yet.
func (s *survey) checkStarts(acceptGaps bool) {
	slowest := slowestOf(s.groups)
	for _, p := range s.partitions() {
		allHaveRead := slowest[p.Partition] >= p.start
		p.mayPass = allHaveRead || acceptGaps
		if p.topic.mark.Copying() && 0 < p.copied && p.copied < p.start && !allHaveRead {
			s.findings.Add(migration.Gap, "Kafka has deleted records before they were copied. With --accept-gaps the copy goes on, "+
				"and begins where Kafka does.", p.String())
		}
	}
}

// create makes the topics that Geminga lacks, and blocks those that it refuses.
func (j *Job) create(ctx context.Context, s *survey, validateOnly bool) error {
	absent := s.absent()
	made, err := j.geminga.Create(ctx, validateOnly, absent...)
	if err != nil {
		return err
	}
	for _, n := range absent {
		switch t, err := s.byName[n.Name], made[n.Name].Err; {
		case errors.Is(err, kerr.TopicAlreadyExists): // the next survey finds it
		case retryable(err):
			return err
		case err != nil:
			t.blocked = true
			s.findings.Add(migration.Blocker, "Geminga refuses the topic. --exclude leaves it out.", err.Error())
		case !validateOnly:
			t.mark, t.targetPartitions, t.targetID = kafkaimport.Mark{Source: t.source}, n.Partitions, made[n.Name].ID
		}
	}
	return nil
}

// copyTopics also takes over the empty topics that a tool or an early client has made on Geminga.
func (j *Job) copyTopics(ctx context.Context, s *survey) error {
	for _, t := range s.topics {
		if t.targetConfigs == nil || t.blocked || t.mark.Switched {
			continue
		}
		if err := j.update(ctx, t); retryable(err) {
			return err
		} else if err != nil {
			t.blocked = true
			s.findings.Add(migration.Blocker, "Geminga refuses a change of the topic.", err.Error())
		}
	}
	if err := j.create(ctx, s, false); err != nil {
		return err
	}
	entries := map[string]string{}
	for _, t := range s.topics {
		if t.mark.Copying() && !t.blocked {
			entries[configsEntry(t.name)], j.active[t.targetID] = encode(t.configs), true
		}
	}
	return s.journal.Set(ctx, entries)
}

func (j *Job) update(ctx context.Context, t *topic) error {
	changes, mark := maps.Clone(t.changes), kafkaimport.Mark{Source: t.source}
	if !t.mark.Copying() { // it is taken over, or was cancelled
		changes[kafkaimport.Config] = new(mark.String())
	}
	if len(changes) > 0 {
		if err := j.geminga.Configure(ctx, kafkaclient.Changes{t.name: changes}); err != nil {
			return err
		}
	}
	if t.targetPartitions < len(t.partitions) {
		if err := j.geminga.Grow(ctx, t.name, len(t.partitions)); err != nil {
			return err
		}
	}
	t.mark, t.targetPartitions = mark, len(t.partitions)
	return nil
}
