package kafkamove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// keepingConfigNames decide what a topic keeps. Kafka calls their values defaults even if an older name, such as
// log.retention.hours, has set them.
var keepingConfigNames = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
	"segment.ms", "segment.bytes",
}

// retiredConfigNames are taken by Geminga although it shows no default for them.
var retiredConfigNames = []string{"message.timestamp.difference.max.ms"}

const (
	maxMessageBytes = "max.message.bytes"
	copyAgain       = " Delete the topic on Geminga, and copy it again."
)

// staysBehind is true of the configs that speak of a cluster's own brokers and storage.
func staysBehind(name string) bool {
	return name == kafkaimport.Config || strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.") ||
		strings.HasSuffix(name, ".throttled.replicas")
}

// chooseConfigs takes those that the topic sets, and those that it inherits where Geminga's default differs.
func (t *topic) chooseConfigs(source kafkaclient.Settings, defaults map[string]string, findings *migration.Findings) {
	t.configs, t.compacted = map[string]string{}, strings.Contains(source["cleanup.policy"].Value, "compact")
	for _, name := range slices.Sorted(maps.Keys(source)) {
		c := source[name]
		byDefault, known := defaults[name]
		movable := (known || slices.Contains(retiredConfigNames, name)) && !staysBehind(name)
		inherited := c.Value != byDefault && (!c.Default || slices.Contains(keepingConfigNames, name))
		if movable && (c.Own || inherited) {
			t.configs[name] = c.Value
		} else if c.Own {
			findings.Add(migration.Note, fmt.Sprintf("The config %s is not copied.", name), t.name)
		}
	}
	size, _ := strconv.Atoi(t.configs[maxMessageBytes])
	most, _ := strconv.Atoi(defaults[maxMessageBytes])
	if size > most {
		delete(t.configs, maxMessageBytes)
		findings.Add(migration.Note,
			"max.message.bytes is above Geminga's maxMessageSize, which can be at most 5 MiB. A larger batch stops the copy.", t.name)
	}
}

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
		if text := t.blocker(); text != "" {
			t.blocked = true
			s.findings.Add(migration.Blocker, text, t.name)
		} else if t.writtenLate() {
			s.findings.Add(migration.Gap, "Kafka has got records after the switch. Stop their producer, and send them to Geminga again.",
				t.name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.marks)) {
		if s.byName[name] == nil && j.selects(name) {
			s.findings.Add(migration.Note, "Kafka no longer has the topic. Geminga keeps its copy.", name)
		}
	}
	s.checkStarts(j.opts.AcceptGaps)
	return nil
}

// blocker says why a topic cannot be copied, if it cannot.
func (t *topic) blocker() string {
	hasRecords := slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.copied > 0 })
	switch {
	case !t.begun() && hasRecords:
		return "Geminga has records under this name. Delete the topic there, or leave it out with --exclude if it is moved already."
	case t.begun() && t.mark.Source != t.source:
		return "Geminga has the copy of another topic of this name, or of an earlier one." + copyAgain
	case t.mark.Switched:
	case t.targetPartitions > len(t.partitions):
		return "Geminga's topic has more partitions than Kafka's." + copyAgain
	case slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.copied > p.end }):
		return "Kafka has lost records that were copied, as after an unclean election."
	}
	return ""
}

// checkStarts finds the partitions in which Kafka has deleted records that were not copied yet.
func (s *survey) checkStarts(acceptGaps bool) {
	slowest := map[kafkaclient.Partition]int64{}
	for _, g := range s.groups {
		for name, c := range g.Offsets {
			if least, known := slowest[name]; !known || c.Offset < least {
				slowest[name] = c.Offset
			}
		}
	}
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
			t.mark, t.targetPartitions = kafkaimport.Mark{Source: t.source}, n.Partitions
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
	return j.create(ctx, s, false)
}

func (j *Job) update(ctx context.Context, t *topic) error {
	changes, mark := map[string]*string{}, kafkaimport.Mark{Source: t.source}
	for name, c := range t.targetConfigs {
		if _, wanted := t.configs[name]; c.Own && !wanted && !staysBehind(name) && c.Value != j.defaults[name] {
			changes[name] = nil
		}
	}
	for name, value := range t.configs {
		if t.targetConfigs[name].Value != value {
			changes[name] = &value
		}
	}
	if !t.begun() {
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
