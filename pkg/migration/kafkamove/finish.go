package kafkamove

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// Finish verifies the switched topics, and ends their move.
func (j *Job) Finish(ctx context.Context) (Report, error) {
	if _, err := j.mayFinish(ctx); err != nil {
		return Report{}, err
	}
	r, err := j.Verify(ctx)
	if err != nil {
		return r, err
	}
	if err := j.obstacle(r.Findings); err != nil {
		return r, err
	}
	s, err := j.mayFinish(ctx) // comparing may have taken hours
	if err == nil {
		j.sayNotes(r.Findings, deletionsKept)
		_, err = j.removeMarks(ctx, s.marks, func(m kafkaimport.Mark) bool { return m.Closed == "" })
	}
	return r, err
}

func (j *Job) mayFinish(ctx context.Context) (*survey, error) {
	s, err := j.surveyMove(ctx)
	if err != nil {
		return nil, err
	}
	st := j.status(s, s)
	st.addConsumers()
	for _, t := range s.topics {
		if !t.mark.Switched && !t.blocked {
			st.Findings.Add(migration.Waiting, "Topics are not switched yet.", t.name)
		}
	}
	if waiting := st.Findings.Of(migration.Waiting); len(waiting) > 0 {
		return nil, fmt.Errorf("%w: %v", migration.ErrBlocked, waiting)
	}
	return s, j.obstacle(st.Findings)
}

// ForceFinish ends the migration of topics in any state and from any source, and lets them take producers. It returns their
// number. It does not ask Kafka, which may be gone.
func (j *Job) ForceFinish(ctx context.Context) (int, error) {
	_, configs, err := j.readTarget(ctx)
	if err != nil {
		return 0, err
	}
	return j.removeMarks(ctx, marksOf(configs, ""), func(kafkaimport.Mark) bool { return true })
}

func (j *Job) removeMarks(ctx context.Context, marks map[string]kafkaimport.Mark, wanted func(kafkaimport.Mark) bool) (int, error) {
	changes := kafkaclient.Changes{}
	for name, mark := range marks {
		if j.opts.selects(name) && wanted(mark) {
			changes[name] = map[string]*string{kafkaimport.Config: nil}
			delete(marks, name)
		}
	}
	if len(changes) == 0 {
		return 0, migration.ErrNoMove
	}
	if err := j.changeMarks(ctx, changes, marks); err != nil {
		return 0, err
	}
	return len(changes), j.opts.retry(ctx, func() error { return j.deleteJournal(ctx) })
}

// deleteJournal does nothing while a migration may still need the journal: one in progress, or a later stage of this one.
func (j *Job) deleteJournal(ctx context.Context) error {
	if !j.opts.selectsAll() {
		return nil
	}
	_, configs, err := j.readTarget(ctx)
	if err != nil || len(marksOf(configs, "")) > 0 {
		return err
	}
	return j.geminga.DeleteTopic(ctx, JournalTopic)
}

// Cancel ends the copy of topics that are not switched, and returns their number. They go on refusing producers, because a
// producer that already has Geminga's address would otherwise write records that Kafka never gets.
//
// With force it also stops switched topics, of any source, and does not ask Kafka.
func (j *Job) Cancel(ctx context.Context, force bool) (int, error) {
	var prefix string
	if !force {
		id, err := j.kafka.ClusterID(ctx)
		if err != nil {
			return 0, err
		}
		prefix = id + "/"
	}
	_, configs, err := j.readTarget(ctx)
	if err != nil {
		return 0, err
	}
	marks, changes := marksOf(configs, prefix), kafkaclient.Changes{}
	for _, name := range slices.Sorted(maps.Keys(marks)) {
		switch mark := marks[name]; {
		case !j.opts.selects(name) || mark.Closed == kafkaimport.RolledBack:
		case mark.WasSwitched() && !force:
			return 0, fmt.Errorf("%w: %s is switched, and Kafka lacks what it has got since; rollback copies that to Kafka",
				migration.ErrBlocked, name)
		default:
			marks[name] = closed(mark)
			changes[name] = map[string]*string{kafkaimport.Config: new(marks[name].String())}
		}
	}
	if len(changes) == 0 {
		return 0, migration.ErrNoMove
	}
	return len(changes), j.changeMarks(ctx, changes, marks)
}

// closed returns the mark with which a topic takes neither producers nor stretches.
func closed(m kafkaimport.Mark) kafkaimport.Mark {
	switch {
	case m.Switched:
		m.Switched, m.Closed = false, kafkaimport.Stopped
	case m.Closed == "":
		m.Closed = kafkaimport.Cancelled
	}
	return m
}
