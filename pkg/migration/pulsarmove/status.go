package pulsarmove

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Status changes nothing. It is ErrNoMove if no namespace has been copied, or all are finished.
func (j *Job) Status(ctx context.Context) (Status, error) {
	s, err := j.surveyMove(ctx)
	if err != nil {
		return Status{}, err
	}
	doubtful := those(comparableIn(s.namespaces), func(p *partition) bool { return p.caughtUp && p.inDoubt() })
	if err := j.compareAll(ctx, doubtful); err != nil {
		return Status{}, err
	}
	return j.status(s), nil
}

func (j *Job) status(s *survey) Status { return statusOf(s, j.names(), j.opts.AcceptGaps) }

// surveyMove reads the namespaces that are not finished, of which one at least must be under way.
func (j *Job) surveyMove(ctx context.Context) (*survey, error) {
	s, err := j.survey(ctx, inState(func(s state) bool { return s != finished }))
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(s.namespaces, func(ns *namespace) bool { return ns.state.underWay() }) {
		return nil, ErrNoMove
	}
	return s, j.lookAgain(ctx, s)
}

// lookAgain tells a replicator that keeps up with its producers, and may never have an empty backlog, from one that is behind.
// Then it checks the compacted topics.
func (j *Job) lookAgain(ctx context.Context, s *survey) error {
	isBehind := func(p *partition) bool { return !p.caughtUp && p.topic.namespace.state == linked }
	if behind := those(partitionsOf(s.namespaces...), isBehind); len(behind) > 0 {
		if err := j.Pause(ctx); err != nil {
			return err
		}
		if err := j.lookAt(ctx, behind); err != nil {
			return err
		}
		if err := j.findTransactions(ctx, those(behind, isBehind)); err != nil {
			return err
		}
	}
	return j.checkKeys(ctx, s)
}

// Await looks again and again, until done is true of what look returns. It outlasts failures of a cluster for Options.Patience,
// and ends with ErrStalled if what has not arrived does not get on for as long.
func (j *Job) Await(ctx context.Context, look func(context.Context) (Status, error), done func(Status) bool) (Status, error) {
	patience := patience{limit: j.opts.Patience}
	for {
		began := time.Now()
		status, err := look(ctx)
		switch {
		case err == nil && done(status), ctx.Err() != nil, errors.Is(err, ErrNoMove), errors.Is(err, ErrBlocked):
			return status, err
		case err == nil:
			err = patience.look(began, time.Now(), status.delays)
		case patience.outlasts(time.Now()):
			err = nil
		}
		if err != nil {
			return status, err
		}
		if err := j.Pause(ctx); err != nil {
			return status, err
		}
	}
}
