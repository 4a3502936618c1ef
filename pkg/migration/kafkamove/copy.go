package kafkamove

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// Copy ends when Geminga has all that Kafka had at its start. It resumes a migration that was cancelled.
func (j *Job) Copy(ctx context.Context) (Status, error) {
	j.withClosed, j.withConfigs = true, true
	s, err := j.survey(ctx)
	if err != nil {
		return Status{}, err
	}
	return j.copyUntil(ctx, s, func(_ *survey, st *Status) (bool, error) { return st.Arrived, j.obstacle(st.Findings) })
}

// Follow is Copy that goes on until the move ends, and then returns ErrNoMove. It calls arrived once.
func (j *Job) Follow(ctx context.Context, arrived func()) error {
	j.withClosed, j.withConfigs = true, true
	s, err := j.survey(ctx)
	if err != nil {
		return err
	}
	j.opts.endless = true
	said, hasArrived := map[string]bool{}, false
	_, err = j.copyUntil(ctx, s, func(s *survey, st *Status) (bool, error) {
		for _, f := range st.Findings.Of(migration.Blocker, migration.Gap) {
			if !said[f.String()] {
				said[f.String()] = true
				j.opts.Say(f)
			}
		}
		if st.SwitchConsumers && !hasArrived {
			hasArrived = true
			arrived()
		}
		return len(s.topics) == 0, nil // consumers on Geminga depend on it, so no single topic or group may end it
	})
	return cmp.Or(err, migration.ErrNoMove)
}

// copyUntil copies in rounds, each with a new survey, while a pump sends the records. done may add what it waits for to the
// findings.
func (j *Job) copyUntil(ctx context.Context, goal *survey, done func(*survey, *Status) (bool, error)) (Status, error) {
	if err := j.obstacle(goal.findings); err != nil {
		return Status{}, err
	}
	p, err := startPump(ctx, &j.opts)
	if err != nil {
		return Status{}, err
	}
	defer p.stop()
	for s, stalls := goal, j.newStallDetector(); ; s = nil {
		began := time.Now()
		s, err = j.round(ctx, s, p, stalls)
		if err != nil {
			return Status{}, err
		}
		st := j.status(s, goal)
		j.show(&st)
		if over, err := done(s, &st); over || err != nil {
			return st, err
		}
		if err := stalls.Observe(began, time.Now(), st.delays()); err != nil && !j.opts.endless {
			return st, fmt.Errorf("%w%s", err, p.lastError())
		}
		select {
		case <-ctx.Done():
		case <-time.After(j.opts.Pause):
		case <-p.arrived:
		}
	}
}

// round acts on a survey, and makes a new one if there is none or if a step fails. It copies records only after the rules that
// protect them, and the schemas that they need.
func (j *Job) round(ctx context.Context, s *survey, p *pump, stalls *stallDetector) (*survey, error) {
	feed := func(_ context.Context, s *survey) error {
		p.feed(s)
		return nil
	}
	err := j.opts.retry(ctx, func() (err error) {
		if s == nil {
			s, err = j.surveyOnce(ctx)
		}
		if err == nil && !s.isOver() {
			err = s.run(ctx, j.copyAccess, j.copyTopics, j.copySchemas, feed, j.copyOffsets, j.copyDeletions)
		}
		if err != nil {
			s = nil
			stalls.PollFailed()
		}
		return err
	})
	return s, err
}

func (j *Job) show(st *Status) {
	var all, left int64
	for _, t := range st.Topics {
		all, left = all+t.Offsets, left+t.ToCopy
	}
	j.activity.Begin("Copying", all).Store(max(0, all-left))
}

// Switch copies until Kafka's topics have had no record for a Pause, and then lets Geminga's take producers. Unless forced, it
// also waits until their groups have left Kafka. It returns how many topics it has switched.
func (j *Job) Switch(ctx context.Context, force bool) (int, error) {
	j.withConfigs = true
	last, err := j.surveyMove(ctx)
	if err != nil {
		return 0, err
	}
	quiet := last
	_, err = j.copyUntil(ctx, last, func(s *survey, st *Status) (bool, error) {
		written := s.writtenSince(quiet)
		st.Findings = j.status(s, s).Findings
		if len(written) > 0 {
			quiet = s
			st.Findings.Add(migration.Waiting, "Producers still write to Kafka, or have a transaction open.", written...)
		}
		if !force {
			st.addConsumers()
		}
		last = s
		return s.at.Sub(quiet.at) >= j.opts.Pause && len(st.Findings.Of(migration.Waiting)) == 0, j.obstacle(st.Findings)
	})
	if err != nil {
		return 0, err
	}
	j.sayNotes(last.findings, withheldText)
	changes, ends := kafkaclient.Changes{}, map[string]string{}
	for _, t := range last.topics {
		if t.mark.Copying() {
			last.marks[t.name] = kafkaimport.Mark{Source: t.source, Switched: true, Ends: t.ends()}
			changes[t.name] = map[string]*string{kafkaimport.Config: new(last.marks[t.name].String())}
			ends[t.entry(switchEnds)] = encode(t.byPartition(func(p *partition) int64 { return p.end }))
		}
	}
	if err := j.opts.retry(ctx, func() error { return j.journal.Set(ctx, ends) }); err != nil {
		return 0, err
	}
	if err := j.changeMarks(ctx, changes, last.marks); err != nil {
		return 0, err
	}
	j.withConfigs = false
	last, err = j.survey(ctx)
	if err != nil {
		return 0, err
	}
	return len(changes), j.obstacle(last.findings)
}

// sayNotes shows the findings with a text that an operator must not miss, in a command that prints no others.
func (j *Job) sayNotes(all migration.Findings, text string) {
	for _, f := range all {
		if f.Text == text {
			j.opts.Say(f)
		}
	}
}

// changeMarks takes the marks as they are afterwards. The registry comes first: a step that has no marks left is not repeated.
func (j *Job) changeMarks(ctx context.Context, changes kafkaclient.Changes, marks map[string]kafkaimport.Mark) error {
	return j.opts.retry(ctx, func() error {
		if err := j.setRegistryMode(ctx, marks); err != nil {
			return err
		}
		return j.geminga.Configure(ctx, changes)
	})
}

func (s *survey) writtenSince(earlier *survey) (topics []string) {
	for _, t := range s.topics {
		open := slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.stable < p.end })
		if then := earlier.byName[t.name]; !t.mark.Switched && (open || then == nil || then.ends() != t.ends()) {
			topics = append(topics, t.name)
		}
	}
	return topics
}
