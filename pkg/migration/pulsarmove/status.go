package pulsarmove

import (
	"context"
	"slices"

	"geminga/pkg/migration"
)

// monitor finds out how far a migration has got.
type monitor struct {
	*env
	keys     *keyCopier
	surveyor *surveyor
	verifier *verifier
}

// currentStatus implements Job.Status.
func (mo *monitor) currentStatus(ctx context.Context) (Status, error) {
	s, err := mo.surveyMove(ctx)
	if err != nil {
		return Status{}, err
	}
	doubtful := filter(comparableIn(s.namespaces), func(p *partition) bool { return p.caughtUp && p.inDoubt() })
	if err := mo.verifier.compareAll(ctx, doubtful); err != nil {
		return Status{}, err
	}
	return mo.status(s), nil
}

func (en *env) status(s *survey) Status { return statusOf(s, en.names(), en.opts.AcceptGaps) }

// surveyMove reads the namespaces that are not finished, of which one at least must be under way.
func (mo *monitor) surveyMove(ctx context.Context) (*survey, error) {
	s, err := mo.surveyor.survey(ctx, inState(func(s state) bool { return s != finished }))
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(s.namespaces, func(ns *namespace) bool { return ns.state.underWay() }) {
		return nil, migration.ErrNoMove
	}
	return s, mo.recheck(ctx, s)
}

// recheck tells a replicator that keeps up with its producers, and may never have an empty backlog, from one that is behind.
// Then it checks the compacted topics.
func (mo *monitor) recheck(ctx context.Context, s *survey) error {
	isBehind := func(p *partition) bool { return !p.caughtUp && p.topic.namespace.state == linked }
	if behind := filter(partitionsOf(s.namespaces...), isBehind); len(behind) > 0 {
		if err := mo.pause(ctx); err != nil {
			return err
		}
		if err := mo.surveyor.refresh(ctx, behind); err != nil {
			return err
		}
		if err := mo.surveyor.findTransactions(ctx, filter(behind, isBehind)); err != nil {
			return err
		}
	}
	return mo.keys.checkKeys(ctx, s)
}
