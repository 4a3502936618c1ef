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
		_, err = j.removeMarks(ctx, s.marks)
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

// Cancel ends the move of topics that are not switched, and returns their number. Forced, it ends that of any topic from any
// source, and does not ask Kafka, which may be gone.
func (j *Job) Cancel(ctx context.Context, force bool) (int, error) {
	var prefix string
	if !force {
		source, err := j.kafka.Describe(ctx)
		if err != nil {
			return 0, err
		}
		prefix = source.ID + "/"
	}
	_, configs, err := j.readTarget(ctx)
	if err != nil {
		return 0, err
	}
	marks := marksOf(configs, prefix)
	for _, name := range slices.Sorted(maps.Keys(marks)) {
		if !force && marks[name].Switched && j.selects(name) {
			return 0, fmt.Errorf("%w: %s is switched, and Kafka lacks what it has got since; --force cancels anyway", migration.ErrBlocked, name)
		}
	}
	return j.removeMarks(ctx, marks)
}

func (j *Job) removeMarks(ctx context.Context, marks map[string]kafkaimport.Mark) (int, error) {
	changes := kafkaclient.Changes{}
	for name := range marks {
		if j.selects(name) {
			changes[name] = map[string]*string{kafkaimport.Config: nil}
			delete(marks, name)
		}
	}
	if len(changes) == 0 {
		return 0, migration.ErrNoMove
	}
	return len(changes), j.changeMarks(ctx, changes, marks)
}
