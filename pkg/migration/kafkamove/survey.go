package kafkamove

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/migration/registrycopy"
)

// survey is what both clusters have at about one moment. Kafka is the source, and Geminga the target.
type survey struct {
	at      time.Time // when Kafka's ends were read
	cluster string    // Kafka's id
	journal *journal
	topics  []*topic // Kafka's that are selected, sorted by name
	byName  map[string]*topic
	ended   []string                    // selected topics that are left out, because their migration has ended
	marks   map[string]kafkaimport.Mark // of all topics on Geminga that come from this Kafka

	sourceNames, allNames map[string]bool // of all topics on Kafka, and of all on either cluster
	copiedTopics          []string        // all on Geminga that a migration has copied, also if it has finished

	groups, targetGroups map[string]kafkaclient.Group
	access               access
	schemas              *registrycopy.Difference // nil: none are moved
	findings             migration.Findings
}

func newSurvey(l *journal) *survey {
	return &survey{
		journal: l, byName: map[string]*topic{}, sourceNames: map[string]bool{}, allNames: map[string]bool{},
		access: access{entries: map[string]string{}},
	}
}

// topic is one of Kafka's, with its copy.
type topic struct {
	kafkaclient.Topic
	name, source       string
	lacksID            bool // Kafka had no topic ids when the copy began
	partitions         []*partition
	sourceConfigs      kafkaclient.Settings
	configs            map[string]string // that its copy is to have
	compacted, deletes bool              // what its cleanup.policy has

	targetID         [16]byte
	targetPartitions int
	targetConfigs    kafkaclient.Settings
	changes          map[string]*string // that the configs on Geminga need
	hasOwnRetention  bool               // an operator has changed it on Geminga
	mark             kafkaimport.Mark
	recreated        bool // see anchor
	blocked          bool // nothing of it is copied
}

type partition struct {
	kafkaclient.Partition
	topic              *topic
	start, stable, end int64
	targetStart        int64
	copied             int64 // its end on Geminga
	deleteBefore       int64 // the start that it is to get on Geminga
	switchEnd          int64 // its end at the switch; -1: not switched, or not known
	mayPass            bool  // the copy may go on at start
}

func (p *partition) onTarget(offset int64) kafkaclient.Position {
	return kafkaclient.Position{Partition: p.Partition, TopicID: p.topic.targetID, Offset: offset}
}

// reached is where the copy goes on.
func (p *partition) reached() int64 { return max(p.copied, p.start) }

func (t *topic) ends() (sum int64) {
	for _, p := range t.partitions {
		sum += p.end
	}
	return sum
}

func (t *topic) begun() bool { return t.mark.Source != "" }

func (t *topic) writtenLate() bool { return t.mark.Switched && t.ends() != t.mark.Ends }

// partition returns nil for one that is not moved.
func (s *survey) partition(name kafkaclient.Partition) *partition {
	if t := s.byName[name.Topic]; t != nil && !t.blocked && name.Index >= 0 && int(name.Index) < len(t.partitions) {
		return t.partitions[name.Index]
	}
	return nil
}

func (s *survey) partitions() (all []*partition) {
	for _, t := range s.topics {
		all = append(all, t.partitions...)
	}
	return all
}

func (s *survey) allSwitched() bool {
	return !slices.ContainsFunc(s.topics, func(t *topic) bool { return !t.mark.Switched })
}

// isSwitched is allSwitched for a survey with at least one topic.
func (s *survey) isSwitched() bool { return len(s.topics) > 0 && s.allSwitched() }

// isOver reports that the migration of all selected topics has ended.
func (s *survey) isOver() bool { return len(s.topics) == 0 && len(s.ended) > 0 }

// checkClusters makes the first requests only once: an address that has never answered is more likely wrong than restarting.
func (j *Job) checkClusters(ctx context.Context) error {
	probe := kafkaclient.NewTopic{
		Name: "geminga-migrate-" + rand.Text(), Partitions: 1, Replicas: -1,
		Configs: map[string]string{kafkaimport.Config: kafkaimport.Mark{Source: "none"}.String()},
	}
	from, err := j.kafka.ClusterID(ctx)
	if err != nil {
		return err
	}
	to, err := j.geminga.ClusterID(ctx)
	if err != nil {
		return err
	}
	if from == to {
		return fmt.Errorf("%w: --from and --to name the same cluster", migration.ErrBlocked)
	}
	if j.schemas != nil {
		if err := j.schemas.Ping(ctx); err != nil {
			return err
		}
	}
	return j.opts.retry(ctx, func() error {
		made, err := j.geminga.Create(ctx, true, probe)
		j.defaults = made[probe.Name].Configs
		if errors.Is(made[probe.Name].Err, kerr.InvalidConfig) {
			return fmt.Errorf("%w: --to names no Geminga, or one that is too old to take a copy from Kafka", migration.ErrBlocked)
		}
		return cmp.Or(err, made[probe.Name].Err)
	})
}

// survey reads both clusters, and changes nothing.
func (j *Job) survey(ctx context.Context) (s *survey, err error) {
	if j.defaults == nil {
		if err := j.checkClusters(ctx); err != nil {
			return nil, err
		}
	}
	err = j.opts.retry(ctx, func() error {
		s, err = j.surveyOnce(ctx)
		return err
	})
	return s, err
}

func (j *Job) surveyOnce(ctx context.Context) (*survey, error) {
	s := newSurvey(j.journal)
	return s, s.run(ctx, j.readTopics, j.readGroups, j.readOffsets, j.identity.check, j.checkTopics, j.readAccess, j.readSchemas)
}

func (s *survey) run(ctx context.Context, steps ...func(context.Context, *survey) error) error {
	for _, step := range steps {
		if err := step(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// surveyMove is survey for a move that has begun.
func (j *Job) surveyMove(ctx context.Context) (*survey, error) {
	s, err := j.survey(ctx)
	switch {
	case err != nil || slices.ContainsFunc(s.topics, (*topic).begun):
		return s, err
	case len(s.ended) > 0:
		return s, fmt.Errorf("%w: %v", migration.ErrNoMove, s.findings.Of(migration.Note)[0])
	}
	return s, migration.ErrNoMove
}

func (j *Job) readTopics(ctx context.Context, s *survey) error {
	source, err := j.kafka.Describe(ctx)
	if err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(source.Topics))
	for i, pattern := range j.opts.Only {
		if !j.surveyed && !slices.ContainsFunc(names, func(name string) bool { return matchesAny(j.opts.Only[i:i+1], name) }) {
			return fmt.Errorf("%w %q", ErrNoSuch, pattern)
		}
	}
	j.surveyed = true
	target, targetConfigs, err := j.readTarget(ctx)
	if err != nil {
		return err
	}
	s.cluster, s.marks = source.ID, marksOf(targetConfigs, source.ID+"/")
	for name := range source.Topics {
		s.sourceNames[name], s.allNames[name] = true, true
	}
	for name := range target.Topics {
		s.allNames[name] = true
		if _, marked := s.marks[name]; marked || s.journal.Get(configsEntry(name)) != "" {
			s.copiedTopics = append(s.copiedTopics, name)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		mark, _ := kafkaimport.ParseMark(targetConfigs[name][kafkaimport.Config].Value)
		return !j.opts.selects(name) || !j.admit(s, name, target.Topics[name].ID, mark)
	})
	configs, err := j.kafka.Configs(ctx, names)
	if err != nil {
		return err
	}
	for _, name := range names {
		t := newTopic(name, source, target, targetConfigs[name])
		t.chooseConfigs(configs[name], j.defaults, &s.findings)
		s.topics, s.byName[name] = append(s.topics, t), t
	}
	return nil
}

// admit decides whether a selected topic is part of a survey, and otherwise notes why not.
func (j *Job) admit(s *survey, name string, targetID [16]byte, mark kafkaimport.Mark) bool {
	isActive := mark.Source != "" && mark.Closed == ""
	switch {
	case isActive:
		j.active[targetID] = true
	case mark.Closed != "" && !j.withClosed, j.active[targetID]: // in the second case, another run has ended it meanwhile
		s.ended = append(s.ended, name)
		s.findings.Add(migration.Note, map[kafkaimport.Closure]string{
			"":                     "The migration of the topic is finished.",
			kafkaimport.Cancelled:  "The migration of the topic is cancelled, and Geminga refuses its producers.",
			kafkaimport.Stopped:    "The topic is stopped on Geminga, and Kafka may lack its newest records. Run rollback.",
			kafkaimport.RolledBack: "The topic is rolled back to Kafka, and Geminga refuses its producers.",
		}[mark.Closed], name)
		return false
	case mark.Source == "" && j.opts.leavesToProvider(name):
		s.findings.Add(migration.Note, "The provider's own topics are left out. To copy one, give its exact name as an argument.", name)
		return false
	}
	return true
}

func newTopic(name string, source, target kafkaclient.Cluster, targetConfigs kafkaclient.Settings) *topic {
	t := &topic{
		Topic: source.Topics[name], name: name,
		targetID: target.Topics[name].ID, targetPartitions: len(target.Topics[name].Leaders), targetConfigs: targetConfigs,
	}
	t.mark, _ = kafkaimport.ParseMark(targetConfigs[kafkaimport.Config].Value)
	sourceWith := func(id [16]byte) string { return source.ID + "/" + base64.RawURLEncoding.EncodeToString(id[:]) }
	t.source = sourceWith(t.ID)
	// A topic gets an id when Kafka is upgraded. Its copy keeps the mark without one.
	if withoutID := sourceWith([16]byte{}); t.source == withoutID || t.mark.Source == withoutID {
		t.source, t.lacksID = withoutID, true
	}
	for i := range t.Leaders {
		t.partitions = append(t.partitions, &partition{Partition: kafkaclient.Partition{Topic: name, Index: int32(i)}, topic: t})
	}
	return t
}

// readTarget also brings the journal up to date.
func (j *Job) readTarget(ctx context.Context) (kafkaclient.Cluster, map[string]kafkaclient.Settings, error) {
	target, err := j.geminga.Describe(ctx)
	if err != nil {
		return target, nil, err
	}
	configs, err := j.geminga.Configs(ctx, slices.Collect(maps.Keys(target.Topics)))
	if err != nil {
		return target, nil, err
	}
	return target, configs, j.journal.load(ctx, target, configs)
}

func marksOf(configs map[string]kafkaclient.Settings, sourcePrefix string) map[string]kafkaimport.Mark {
	marks := map[string]kafkaimport.Mark{}
	for name, c := range configs {
		mark, ok := kafkaimport.ParseMark(c[kafkaimport.Config].Value)
		if ok && strings.HasPrefix(mark.Source, sourcePrefix) && name != JournalTopic {
			marks[name] = mark
		}
	}
	return marks
}

// readOffsets asks in an order in which a copy that keeps up lies between Kafka's start and its end.
func (j *Job) readOffsets(ctx context.Context, s *survey) (err error) {
	read := func(c *kafkaclient.Client, bound kafkaclient.Bound, parts []*partition, field func(*partition) *int64) {
		if err != nil {
			return
		}
		names := make([]kafkaclient.Partition, len(parts))
		for i, p := range parts {
			names[i] = p.Partition
		}
		var offsets []int64
		offsets, err = c.Offsets(ctx, bound, names...)
		for i, p := range parts {
			*field(p) = offsets[i]
		}
	}
	all := s.partitions()
	target := slices.DeleteFunc(s.partitions(), func(p *partition) bool { return int(p.Index) >= p.topic.targetPartitions })
	read(j.geminga, kafkaclient.Start, target, func(p *partition) *int64 { return &p.targetStart })
	read(j.kafka, kafkaclient.Start, all, func(p *partition) *int64 { return &p.start })
	read(j.geminga, kafkaclient.End, target, func(p *partition) *int64 { return &p.copied })
	read(j.kafka, kafkaclient.Stable, all, func(p *partition) *int64 { return &p.stable })
	read(j.kafka, kafkaclient.End, all, func(p *partition) *int64 { return &p.end })
	s.at = time.Now()
	for _, t := range s.topics {
		t.findSwitchEnds(s.journal)
	}
	return err
}

func (t *topic) findSwitchEnds(l *journal) {
	var ends []int64
	known := l.decode(t.entry(switchEnds), &ends)
	for i, p := range t.partitions {
		switch {
		case !t.mark.WasSwitched():
			p.switchEnd = -1
		case known && i < len(ends):
			p.switchEnd = ends[i]
		case known: // the partition was added after the switch
			p.switchEnd = 0
		case t.ends() == t.mark.Ends: // a version without a journal has switched it, and Kafka has got nothing since
			p.switchEnd = p.end
		default:
			p.switchEnd = -1
		}
	}
}

func (t *topic) byPartition(value func(*partition) int64) (all []int64) {
	for _, p := range t.partitions {
		all = append(all, value(p))
	}
	return all
}
