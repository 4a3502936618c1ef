package kafkamove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/migration/registrycopy"
)

// RollbackReport is the result of Rollback.
type RollbackReport struct {
	Topics   int                `json:"topics"`  // 0: all had been rolled back before
	Records  int64              `json:"records"` // written to Geminga since the switch, and now on Kafka
	Groups   int                `json:"groups"`  // whose offsets were set on Kafka
	Schemas  int                `json:"schemas"`
	Findings migration.Findings `json:"findings"`
}

// Rollback returns topics to Kafka. It stops their producers on Geminga, copies the records and schemas that have come since the
// switch, compares the records, and sets the groups' offsets on Kafka. Of a topic that is not switched, only the offsets return.
//
// It changes nothing until Kafka is known to accept the writes, and, unless forced, until the groups have left Geminga. From then
// on the topics refuse producers. If it is interrupted, the next run stores no record twice: see returner.
func (j *Job) Rollback(ctx context.Context, force bool) (RollbackReport, error) {
	j.withClosed = true
	if err := j.checkClusters(ctx); err != nil {
		return RollbackReport{}, err
	}
	r := &rollback{job: j, force: force}
	if err := r.awaitReady(ctx); err != nil || len(r.survey.topics) == 0 {
		return r.report, err
	}
	for _, step := range []func(context.Context) error{r.stopWrites, r.awaitStopped, r.returnSchemas, r.returnRecords, r.end} {
		if err := step(ctx); err != nil {
			return r.report, err
		}
	}
	return r.report, nil
}

// rollback is one run of Job.Rollback.
type rollback struct {
	job   *Job
	force bool

	survey  *survey // the latest; its topics are those that return, and its groups those that read them
	schemas *registrycopy.Return
	offsets []*groupOffset
	report  RollbackReport
}

// read replaces the survey, and fails if anything prevents the rollback.
func (r *rollback) read(ctx context.Context) error {
	j := r.job
	err := j.opts.retry(ctx, func() error {
		clear(j.active) // this run closes the topics itself, and must go on seeing them
		r.survey = newSurvey(j.journal)
		return r.survey.run(ctx, j.readTopics, r.chooseTopics, r.readGroups, j.readOffsets, j.identity.check, r.checkTopics, r.readSchemas)
	})
	return cmp.Or(err, j.obstacle(r.survey.findings))
}

func (r *rollback) chooseTopics(_ context.Context, s *survey) error {
	s.findings = nil // they are about copying
	done := false
	s.topics = slices.DeleteFunc(s.topics, func(t *topic) bool {
		done = done || t.mark.Closed == kafkaimport.RolledBack
		if t.begun() && t.mark.Closed != kafkaimport.RolledBack {
			return false
		}
		delete(s.byName, t.name)
		return true
	})
	for _, name := range slices.Sorted(maps.Keys(s.allNames)) {
		switch mark := s.marks[name]; {
		case s.sourceNames[name] || !r.job.opts.selects(name) || mark.Closed == kafkaimport.RolledBack:
		case mark.Source != "":
			s.findings.Add(migration.Blocker, "Kafka no longer has the topic. Leave it out with --exclude.", name)
		default:
			s.findings.Add(migration.Note, "Topics that exist only on Geminga are not copied to Kafka, and still take producers.", name)
		}
	}
	if len(s.topics) == 0 && !done && len(s.findings.Of(migration.Blocker)) == 0 {
		return migration.ErrNoMove
	}
	return nil
}

func (r *rollback) readGroups(ctx context.Context, s *survey) (err error) {
	s.targetGroups, err = r.job.geminga.Groups(ctx)
	if err == nil {
		err = s.keepReaders(ctx, r.job.geminga, s.targetGroups)
	}
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(s.targetGroups)) {
		if s.targetGroups[id].Type == "share" {
			s.findings.Add(migration.Gap, "The progress of share groups is not copied to Kafka. Let them finish on Geminga.", id)
			delete(s.targetGroups, id)
		}
	}
	s.groups, err = r.job.kafka.Groups(ctx)
	return err
}

func (r *rollback) checkTopics(_ context.Context, s *survey) error {
	for _, t := range s.topics {
		has := func(f func(*partition) bool) bool { return slices.ContainsFunc(t.partitions, f) }
		switch {
		case t.isReplaced():
			s.findings.Add(migration.Blocker, "The topic on Kafka is not the one that was copied. Leave it out with --exclude.", t.name)
		case t.mark.WasSwitched() && has(func(p *partition) bool { return p.switchEnd < 0 }):
			s.findings.Add(migration.Blocker, "Kafka has got records after the switch, and the version of geminga that switched the "+
				"topic has not noted where they begin. Leave it out with --exclude.", t.name)
		case has(func(p *partition) bool { return p.end < p.switchEnd || !t.mark.WasSwitched() && p.end < p.copied }):
			s.findings.Add(migration.Blocker, "Kafka has lost records that were copied. Leave the topic out with --exclude.", t.name)
		case t.mark.WasSwitched() && has(func(p *partition) bool { return p.targetStart > p.start && p.switchEnd > p.start }):
			s.findings.Add(migration.Note, "Records that were deleted on Geminga are not deleted on Kafka.", t.name)
		}
	}
	return nil
}

func (s *survey) switchedTopics() []*topic {
	return slices.DeleteFunc(slices.Clone(s.topics), func(t *topic) bool { return !t.mark.WasSwitched() })
}

func (r *rollback) readSchemas(ctx context.Context, s *survey) (err error) {
	if len(s.switchedTopics()) == 0 || r.job.skips(Schemas) {
		return nil
	}
	if r.job.schemas == nil {
		if registrycopy.WasCopied(s.journal) {
			s.findings.Add(migration.Blocker, "Schemas were migrated, and the new records may need new ones. Name both registries, "+
				"or add --skip schemas.")
		}
		return nil
	}
	r.schemas, err = r.job.schemas.Back(ctx, s.coversSubject)
	if err == nil && len(r.schemas.Conflicts) > 0 {
		s.findings.Add(migration.Gap, "Kafka's registry has another schema under this version or id, so consumers there would "+
			"misread the records that use it.", r.schemas.Conflicts...)
	}
	return err
}

// await calls poll until it returns no Waiting findings.
func (r *rollback) await(ctx context.Context, what string, poll func() (migration.Findings, error)) error {
	r.job.activity.Begin(what, 0)
	for stalls := r.job.newStallDetector(); ; {
		began := time.Now()
		waiting, err := poll()
		if err != nil || len(waiting) == 0 {
			return err
		}
		if err := stalls.Observe(began, time.Now(), (&Status{Findings: waiting}).delays()); err != nil {
			return err
		}
		if err := migration.Sleep(ctx, r.job.opts.Pause); err != nil {
			return err
		}
	}
}

// awaitReady waits until the groups' offsets stand still on Geminga, and can be set on Kafka.
func (r *rollback) awaitReady(ctx context.Context) error {
	return r.await(ctx, "Waiting for the groups to stop", func() (waiting migration.Findings, _ error) {
		if err := r.read(ctx); err != nil {
			return nil, err
		}
		s := r.survey
		var moved, topics []string
		for _, o := range s.groupOffsets() {
			moved = append(moved, o.group)
		}
		for _, t := range s.switchedTopics() {
			topics = append(topics, t.name)
		}
		moved = slices.Compact(moved)
		if err := r.job.opts.retry(ctx, func() error { return r.job.kafka.MayWrite(ctx, topics, moved) }); err != nil || r.force {
			return nil, err
		}
		for _, id := range slices.Sorted(maps.Keys(s.targetGroups)) {
			if s.targetGroups[id].Active {
				waiting.Add(migration.Waiting, groupsOnGeminga, id)
			} else if s.groups[id].Active && slices.Contains(moved, id) {
				waiting.Add(migration.Waiting, "Groups that have read on Geminga have members on Kafka, so their "+
					"offsets cannot be set.", id)
			}
		}
		return waiting, nil
	})
}

// stopWrites first notes what a later run needs to resume.
func (r *rollback) stopWrites(ctx context.Context) error {
	j, s := r.job, r.survey
	err := j.opts.retry(ctx, func() error {
		if len(s.switchedTopics()) == 0 {
			return nil
		}
		producer, err := j.kafka.NewProducer(ctx)
		if err != nil {
			return err
		}
		entries := map[string]string{}
		for _, t := range s.switchedTopics() {
			entries[t.entry(switchEnds)] = encode(t.byPartition(func(p *partition) int64 { return p.switchEnd }))
			entries[t.entry(rollbackProducer)] = encode(producer)
		}
		return j.journal.setIfEmpty(ctx, entries)
	})
	if err != nil {
		return err
	}
	return r.setMarks(ctx, closed)
}

func (r *rollback) setMarks(ctx context.Context, change func(kafkaimport.Mark) kafkaimport.Mark) error {
	s, changes := r.survey, kafkaclient.Changes{}
	for _, t := range s.topics {
		if mark := change(t.mark); mark != t.mark {
			t.mark, s.marks[t.name] = mark, mark
			changes[t.name] = map[string]*string{kafkaimport.Config: new(mark.String())}
		}
	}
	return r.job.changeMarks(ctx, changes, s.marks)
}

// awaitStopped returns when no record can be added to a switched topic on Geminga, and Kafka has all its partitions. The survey
// then has the final ends.
func (r *rollback) awaitStopped(ctx context.Context) error {
	return r.await(ctx, "Stopping the producers", func() (waiting migration.Findings, _ error) {
		var ends map[kafkaclient.Partition]int64
		err := r.job.opts.retry(ctx, func() (err error) {
			ends, err = r.stableEnds(ctx)
			return err
		})
		if err != nil {
			return nil, err
		}
		if err := r.read(ctx); err != nil {
			return nil, err
		}
		for _, t := range r.survey.switchedTopics() {
			if err := r.growOnKafka(ctx, t, &waiting); err != nil {
				return nil, err
			}
			for _, p := range t.returning() {
				if end, known := ends[p.Partition]; !known || end != p.copied {
					waiting.Add(migration.Waiting, "A transaction is open on Geminga. It ends when its producer "+
						"ends it, or by its timeout.",
						t.name)
				}
			}
		}
		return waiting, nil
	})
}

func (r *rollback) growOnKafka(ctx context.Context, t *topic, waiting *migration.Findings) error {
	if len(t.partitions) >= t.targetPartitions {
		return nil
	}
	waiting.Add(migration.Waiting, "Kafka has not added the partitions that were added on Geminga.", t.name)
	err := r.job.opts.retry(ctx, func() error { return r.job.kafka.Grow(ctx, t.name, t.targetPartitions) })
	if errors.Is(err, kerr.InvalidPartitions) { // it has them, and a broker's metadata does not show them yet
		return nil
	}
	return err
}

// returning returns the partitions that exist on both clusters.
func (t *topic) returning() []*partition {
	return t.partitions[:min(len(t.partitions), t.targetPartitions)]
}

// stableEnds waits until each partition's broker has disconnected the producers, and then returns the last stable offsets.
func (r *rollback) stableEnds(ctx context.Context) (map[kafkaclient.Partition]int64, error) {
	var names []kafkaclient.Partition
	var probes []kafkaimport.Stretch
	_, configs, err := r.job.readTarget(ctx)
	if err != nil {
		return nil, err
	}
	marks := marksOf(configs, "")
	for _, t := range r.survey.switchedTopics() {
		if marks[t.name].Closed == kafkaimport.RolledBack { // another run has been faster
			t.mark = marks[t.name]
		}
		for i := range int32(t.targetPartitions) {
			names = append(names, kafkaclient.Partition{Topic: t.name, Index: i})
			probes = append(probes, kafkaimport.Stretch{Source: t.mark.ImportSource()})
		}
	}
	_, errs := r.job.geminga.Import(ctx, names, probes)
	if err := cmp.Or(errs...); errors.Is(err, kerr.PolicyViolation) {
		return nil, fmt.Errorf("%w: %w. A broker that is older than this command refuses partitions that were added after the switch: "+
			"upgrade the brokers", migration.ErrBlocked, err)
	} else if err != nil {
		return nil, err
	}
	stable, err := r.job.geminga.Offsets(ctx, kafkaclient.Stable, names...)
	ends := map[kafkaclient.Partition]int64{}
	for i, name := range names {
		ends[name] = stable[i]
	}
	return ends, err
}

// returnSchemas comes before the records, so that Kafka's consumers can read each record when it arrives.
func (r *rollback) returnSchemas(ctx context.Context) error {
	if r.schemas == nil {
		return nil
	}
	r.job.activity.Begin("Copying schemas to Kafka's registry", 0)
	var refused []string
	err := r.job.opts.retry(ctx, func() (err error) {
		refused, err = r.schemas.Apply(ctx)
		return err
	})
	r.report.Schemas = len(r.schemas.Missing) - len(refused)
	if len(refused) > 0 {
		r.survey.findings.Add(migration.Gap, "Kafka's registry refuses to import a schema with its id. It must allow the mode IMPORT.",
			refused...)
	}
	return cmp.Or(err, r.job.obstacle(r.survey.findings))
}

func (r *rollback) returnRecords(ctx context.Context) error {
	j, s := r.job, r.survey
	starts := map[string]string{}
	for _, t := range s.switchedTopics() {
		starts[t.entry(rollbackStarts)] = encode(t.byPartition(func(p *partition) int64 { return max(p.switchEnd, p.targetStart) }))
	}
	if err := j.opts.retry(ctx, func() error { return j.journal.setIfEmpty(ctx, starts) }); err != nil {
		return err
	}
	r.offsets = s.groupOffsets()
	byPartition := map[*partition][]*groupOffset{}
	for _, o := range r.offsets {
		byPartition[o.partition] = append(byPartition[o.partition], o)
	}
	var all []*returner
	var total int64
	slowest := slowestOf(s.targetGroups)
	for _, t := range s.switchedTopics() {
		for _, p := range t.returning() {
			one := newReturner(&j.opts, j.journal, p, byPartition[p])
			if offset, isRead := slowest[p.Partition]; isRead {
				one.unreadFrom = offset
			}
			all, total = append(all, one), total+max(0, p.copied-one.from)
		}
	}
	done := j.activity.Begin("Copying to Kafka", total)
	err := j.opts.inStreams(ctx, len(all), func(ctx context.Context, c clients, i int) error {
		defer done.Add(max(0, all[i].partition.copied-all[i].from))
		return all[i].run(ctx, c)
	})
	if err != nil {
		return err
	}
	for _, one := range all {
		r.report.Records += one.result.records
		one.result.report(one.partition, &s.findings)
	}
	return j.obstacle(s.findings)
}

// end sets the groups' offsets, and marks the topics as rolled back.
func (r *rollback) end(ctx context.Context) error {
	j, s := r.job, r.survey
	j.activity.Begin("Setting the groups' offsets", 0)
	err := j.opts.retry(ctx, func() error {
		ends, err := r.stableEnds(ctx)
		for name, end := range ends {
			if p := s.partition(name); err == nil && (p == nil || p.copied != end) {
				return fmt.Errorf("%w: %v has changed on Geminga meanwhile; run rollback again", migration.ErrBlocked, name)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	r.report.Groups, err = j.commitOnKafka(ctx, r.offsets, &s.findings)
	if err := cmp.Or(err, j.obstacle(s.findings)); err != nil {
		return err
	}
	r.report.Topics, r.report.Findings = len(s.topics), s.findings
	return r.setMarks(ctx, func(m kafkaimport.Mark) kafkaimport.Mark {
		if m.Closed == kafkaimport.Stopped {
			m.Closed = kafkaimport.RolledBack
		}
		return m
	})
}
