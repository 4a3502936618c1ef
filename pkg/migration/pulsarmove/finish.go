package pulsarmove

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
)

// Ending is how a move has ended.
type Ending struct {
	Namespaces []string // empty: it had ended before
	// Report is that of the comparison, with the gaps that were accepted. It is nil if this run has made none.
	Report *Report
}

// Finish ends the move of namespaces whose clients have all left Pulsar. Unless force is set it compares both sides, and is
// ErrUnderWay while anything would be left behind.
func (j *Job) Finish(ctx context.Context, force bool) (e Ending, err error) {
	s, err := j.survey(ctx, inState(func(s state) bool { return s != finished }))
	if err != nil {
		return e, err
	}
	if len(j.moves(state.underWay)) == 0 {
		return e, j.endAgain(ctx, finished)
	}
	open := &survey{namespaces: those(s.namespaces, func(ns *namespace) bool { return ns.state != closing })}
	if !force {
		if err := j.checkReady(ctx, open); err != nil {
			return e, err
		}
	}
	isUnderWay := func(ns *namespace) bool { return ns.state.underWay() }
	all := those(s.namespaces, isUnderWay)
	open.namespaces = those(open.namespaces, isUnderWay)
	steps := []func() error{
		func() error { return j.readDetails(ctx, topicsOf(all...)) },
		func() error { return j.copyAll(ctx, open.namespaces) },
		func() error { return j.closeWayBack(ctx, open, force) },
		func() error { return j.unlinkPulsar(ctx, all) },
		func() error { return j.checkNothingCame(ctx, all, force) },
		func() error { return j.compactOnGeminga(ctx, all) },
		func() error { return j.release(ctx, all) },
	}
	if err := inTurn(steps); err != nil {
		return e, err
	}
	if !force && len(open.namespaces) > 0 {
		e.Report = new(comparisonOnly(open, j.names()))
	}
	e.Namespaces, err = j.end(ctx, all, finished)
	return e, err
}

// comparisonOnly is reportOf for a survey whose link is down.
func comparisonOnly(s *survey, names clusterNames) Report {
	r := reportOf(s, names)
	r.Findings = r.Findings.Of(Gap)
	r.Complete = len(r.Findings) == 0
	return r
}

// moves returns the chosen namespaces in some states. The journal also has those that have been deleted on Pulsar.
func (j *Job) moves(wanted func(state) bool) (names []string) {
	chosen := func(r record) bool { return wanted(state(r.Value)) && covers(j.opts.Only, r.Owner) }
	for _, r := range j.journal.list(kindState, chosen) {
		names = append(names, r.Owner)
	}
	slices.Sort(names)
	return names
}

// endAgain does the last step of a move that has ended in a state.
func (j *Job) endAgain(ctx context.Context, ended state) error {
	if len(j.moves(func(s state) bool { return s == ended })) == 0 {
		return ErrNoMove
	}
	return j.undoShared(ctx)
}

func (j *Job) checkReady(ctx context.Context, s *survey) error {
	if err := j.lookAgain(ctx, s); err != nil {
		return err
	}
	return refusal(obstaclesToFinish(s, j.names(), j.opts.AcceptGaps))
}

func refusal(obstacles Findings) error {
	if len(obstacles) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrUnderWay, obstacles)
}

func obstaclesToFinish(s *survey, names clusterNames, acceptGaps bool) Findings {
	status := statusOf(s, names, acceptGaps)
	found := status.Findings.Of(Gap, Waiting)
	if acceptGaps {
		found = found.Of(Waiting)
	}
	for _, p := range partitionsOf(s.namespaces...) {
		clients := p.from.clients()
		if clients.Producers > 0 {
			found.Add(Waiting, "Producers are connected to Pulsar.", p.topic.String())
		}
		if clients.Consumers > 0 {
			found.Add(Waiting, "Consumers are connected to Pulsar.", p.topic.String())
		}
	}
	return found
}

// closeWayBack compares both sides while a refusal still leaves everything as it is. Then it stops the way back, so that nothing
// writes to Pulsar's topics, and their ends show whether a producer has come after all.
func (j *Job) closeWayBack(ctx context.Context, s *survey, force bool) error {
	parts := partitionsOf(s.namespaces...)
	unlink := func() error { return j.unlink(ctx, j.geminga, namesOf(s.namespaces)) }
	steps := []func() error{
		func() error { return j.verify(ctx, comparableIn(s.namespaces)) },
		func() error { return j.lookAt(ctx, parts) },
		func() error { return j.checkReady(ctx, s) },
		unlink,
		func() error { return j.Pause(ctx) },
		func() error { return j.awaitAll(ctx, parts, hasUnsent) },
		func() error { return j.verifyRest(ctx, s) },
	}
	if force {
		steps = []func() error{unlink}
	}
	if err := inTurn(steps); err != nil {
		return err
	}
	for _, ns := range s.namespaces {
		r := record{Kind: kindState, Owner: ns.String(), Value: string(closing), Digest: digest(ns)}
		if err := j.journal.put(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func hasUnsent(p *partition) (string, *flow) {
	if p.from.exists && p.name.IsPersistent() && (!p.from.linked || p.from.replicator.Backlog > 0) {
		return "Pulsar has not sent everything.", p.from.flow()
	}
	return "", nil
}

// verifyRest compares the entries that Pulsar has got since the comparison.
func (j *Job) verifyRest(ctx context.Context, s *survey) error {
	grown := those(comparableIn(s.namespaces), func(p *partition) bool {
		return p.compared == nil || p.compared.err == nil && p.compared.last.Before(p.from.internal.Last)
	})
	if len(grown) == 0 {
		return nil
	}
	if err := j.verify(ctx, grown); err != nil || j.opts.AcceptGaps {
		return err
	}
	return refusal(j.status(s).Findings.Of(Gap, Waiting))
}

// digest changes when a topic of Pulsar's gets an entry.
func digest(ns *namespace) string {
	sum := sha256.New()
	for _, p := range partitionsOf(ns) {
		if in := p.from.internal; in.Entries > 0 {
			fmt.Fprintf(sum, "%s {%d %d %d}\n", p.name, in.Last.Ledger, in.Last.Entry, in.Last.BatchIndex)
		}
	}
	return fmt.Sprintf("%.10x", sum.Sum(nil))
}

func (j *Job) unlink(ctx context.Context, c *cluster, namespaces []string) error {
	return j.undo(ctx, kindList, func(r record) bool { return r.On == c.side && slices.Contains(namespaces, r.Owner) })
}

// unlinkPulsar opens every topic, because only then does Pulsar remove the replicator's cursor, which would keep all later
// messages.
func (j *Job) unlinkPulsar(ctx context.Context, namespaces []*namespace) error {
	if err := j.unlink(ctx, j.pulsar, namesOf(namespaces)); err != nil {
		return err
	}
	parts := partitionsOf(namespaces...)
	err := j.awaitAll(ctx, parts, func(p *partition) (string, *flow) {
		if p.from.sent != nil {
			return "Pulsar still has a replicator to Geminga.", nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	return j.dropHolds(ctx, parts)
}

// checkNothingCame lists the topics anew, as a late producer may have created one.
func (j *Job) checkNothingCame(ctx context.Context, namespaces []*namespace, force bool) error {
	if force {
		return nil
	}
	names := namesOf(namespaces)
	now, err := j.survey(ctx, selection{wanted: func(name string, _ state) bool { return slices.Contains(names, name) }})
	if err != nil {
		return err
	}
	for _, ns := range now.namespaces {
		if noted, _ := j.journal.find(record{Kind: kindState, Owner: ns.String()}); digest(ns) != noted.Digest {
			return fmt.Errorf("%w: the topics of %s have changed on Pulsar while the link was taken down. "+
				"Run copy, which sends what has come, and then finish", ErrUnderWay, ns)
		}
	}
	return nil
}

// release puts the policies in force that have waited. The topics' come first: they may keep what the namespace's would delete.
func (j *Job) release(ctx context.Context, namespaces []*namespace) error {
	names := namesOf(namespaces)
	topics := those(topicsOf(namespaces...), func(t *topic) bool { return t.inGeminga != absent })
	return inTurn([]func() error{
		func() error {
			return j.undo(ctx, kindReader, func(r record) bool { return slices.Contains(names, r.Owner) })
		},
		func() error {
			return each(ctx, j, "Setting policies", topics, func(ctx context.Context, t *topic) error {
				return j.setTopicPolicies(ctx, t, true)
			})
		},
		func() error {
			return j.undo(ctx, kindPolicy, func(r record) bool { return r.On == onGeminga && slices.Contains(names, r.Owner) })
		},
		func() error { return j.Pause(ctx) },
		func() error { return each(ctx, j, "Setting policies", namespaces, j.releaseNamespace) },
	})
}

// end restores Pulsar, and returns the names of the namespaces. Geminga's policies that are still overridden stay so: they keep
// messages that may be nowhere else.
func (j *Job) end(ctx context.Context, surveyed []*namespace, ended state) ([]string, error) {
	if err := j.endMoves(ctx, partitionsOf(surveyed...)); err != nil {
		return nil, err
	}
	if err := j.deleteCheckpoints(ctx); err != nil {
		return nil, err
	}
	j.step.Store(&step{what: "Restoring Pulsar"})
	names := j.moves(state.underWay)
	for _, name := range names {
		own := func(r record) bool { return r.Owner == name }
		err := inTurn([]func() error{
			func() error { return j.undo(ctx, kindList, own) },
			func() error { return j.undo(ctx, kindReader, own) },
			func() error {
				return j.undo(ctx, kindPolicy, func(r record) bool { return own(r) && r.On == onPulsar })
			},
			func() error { return j.journal.setState(ctx, name, ended) },
		})
		if err != nil {
			return nil, err
		}
	}
	return names, j.undoShared(ctx)
}
