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

// survey is what both clusters have at about one moment.
type survey struct {
	at      time.Time // when Kafka's ends were read
	cluster string    // Kafka's id
	topics  []*topic  // Kafka's that are selected, by name
	byName  map[string]*topic
	marks   map[string]kafkaimport.Mark // of all topics on Geminga that come from this Kafka

	groups, targetGroups map[string]kafkaclient.Group
	access               access
	schemas              *registrycopy.Difference // nil: none are moved
	findings             migration.Findings
}

// topic is one of Kafka's. What is named there is Geminga's.
type topic struct {
	kafkaclient.Topic
	name, source string
	partitions   []*partition
	configs      map[string]string // that its copy is to have
	compacted    bool

	targetID         [16]byte
	targetPartitions int
	targetConfigs    kafkaclient.Settings
	mark             kafkaimport.Mark
	blocked          bool // nothing of it is copied
}

type partition struct {
	kafkaclient.Partition
	topic              *topic
	start, stable, end int64
	copied             int64 // its end on Geminga
	mayPass            bool  // the copy may go on at start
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

// meet makes the first requests only once: an address that has never answered is more likely wrong than restarting.
func (j *Job) meet(ctx context.Context) error {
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
	if j.fromRegistry != nil {
		if err := cmp.Or(j.fromRegistry.Ping(ctx), j.toRegistry.Ping(ctx)); err != nil {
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
		if err := j.meet(ctx); err != nil {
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
	s := &survey{byName: map[string]*topic{}}
	return s, s.run(ctx, j.readTopics, j.readGroups, j.readOffsets, j.checkTopics, j.readAccess, j.readSchemas)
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
	if err == nil && !slices.ContainsFunc(s.topics, (*topic).begun) {
		err = migration.ErrNoMove
	}
	return s, err
}

func (j *Job) readTopics(ctx context.Context, s *survey) error {
	source, err := j.kafka.Describe(ctx)
	if err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(source.Topics))
	for i, pattern := range j.opts.Only {
		if len(j.begun) == 0 && !slices.ContainsFunc(names, func(name string) bool { return matchesAny(j.opts.Only[i:i+1], name) }) {
			return fmt.Errorf("%w %q", ErrNoSuch, pattern)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !j.selects(name) })
	configs, sourceErr := j.kafka.Configs(ctx, names)
	target, targetConfigs, targetErr := j.readTarget(ctx)
	if err := cmp.Or(sourceErr, targetErr); err != nil {
		return err
	}
	s.cluster, s.marks = source.ID, marksOf(targetConfigs, source.ID+"/")
	for _, name := range names {
		t := &topic{Topic: source.Topics[name], name: name, targetConfigs: targetConfigs[name]}
		t.source, t.targetPartitions = source.ID+"/"+base64.RawURLEncoding.EncodeToString(t.ID[:]), len(target.Topics[name].Leaders)
		t.mark, _ = kafkaimport.ParseMark(t.targetConfigs[kafkaimport.Config].Value)
		t.targetID = target.Topics[name].ID
		if j.begun[t.targetID] && !t.begun() { // another run has ended its move
			continue
		}
		j.begun[t.targetID] = t.begun()
		t.chooseConfigs(configs[name], j.defaults, &s.findings)
		for i := range t.Leaders {
			t.partitions = append(t.partitions, &partition{Partition: kafkaclient.Partition{Topic: name, Index: int32(i)}, topic: t})
		}
		s.topics, s.byName[name] = append(s.topics, t), t
	}
	return nil
}

func (j *Job) readTarget(ctx context.Context) (kafkaclient.Cluster, map[string]kafkaclient.Settings, error) {
	target, err := j.geminga.Describe(ctx)
	if err != nil {
		return target, nil, err
	}
	configs, err := j.geminga.Configs(ctx, slices.Collect(maps.Keys(target.Topics)))
	return target, configs, err
}

func marksOf(configs map[string]kafkaclient.Settings, sourcePrefix string) map[string]kafkaimport.Mark {
	marks := map[string]kafkaimport.Mark{}
	for name, c := range configs {
		if mark, ok := kafkaimport.ParseMark(c[kafkaimport.Config].Value); ok && strings.HasPrefix(mark.Source, sourcePrefix) {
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
	read(j.kafka, kafkaclient.Start, all, func(p *partition) *int64 { return &p.start })
	read(j.geminga, kafkaclient.End, target, func(p *partition) *int64 { return &p.copied })
	read(j.kafka, kafkaclient.Stable, all, func(p *partition) *int64 { return &p.stable })
	read(j.kafka, kafkaclient.End, all, func(p *partition) *int64 { return &p.end })
	s.at = time.Now()
	return err
}
