package pulsarmove

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"geminga/pkg/migration"
)

// Ending is how a move has ended.
type Ending struct {
	Namespaces []string // empty: it had ended before
	// Report is that of the comparison, with the gaps that were accepted. It is nil if this run has made none.
	Report *Report
}

// finisher ends a migration, by finishing or by cancelling it.
type finisher struct {
	*env
	copier   *copier
	keys     *keyCopier
	linker   *linker
	monitor  *monitor
	policies *policyEditor
	surveyor *surveyor
	verifier *verifier
}

// finish implements Job.Finish.
func (fi *finisher) finish(ctx context.Context, force bool) (e Ending, err error) {
	s, err := fi.surveyor.survey(ctx, inState(func(s state) bool { return s != finished }))
	if err != nil {
		return e, err
	}
	if len(fi.moves(state.underWay)) == 0 {
		return e, fi.repeatCleanup(ctx, finished)
	}
	open := &survey{namespaces: filter(s.namespaces, func(ns *namespace) bool { return ns.state != closing })}
	if !force {
		if err := fi.checkReady(ctx, open); err != nil {
			return e, err
		}
	}
	isUnderWay := func(ns *namespace) bool { return ns.state.underWay() }
	all := filter(s.namespaces, isUnderWay)
	open.namespaces = filter(open.namespaces, isUnderWay)
	steps := []func() error{
		func() error { return fi.surveyor.readDetails(ctx, topicsOf(all...)) },
		func() error { return fi.copier.copyAll(ctx, open.namespaces) },
		func() error { return fi.stopReverseReplication(ctx, open, force) },
		func() error { return fi.unlinkPulsar(ctx, all) },
		func() error { return fi.checkNoLateWrites(ctx, all, force) },
		func() error { return fi.keys.compactOnGeminga(ctx, all) },
		func() error { return fi.release(ctx, all) },
	}
	if err := runSteps(steps); err != nil {
		return e, err
	}
	if !force && len(open.namespaces) > 0 {
		e.Report = new(comparisonOnly(open, fi.names()))
	}
	e.Namespaces, err = fi.end(ctx, all, finished)
	return e, err
}

// comparisonOnly is reportOf for a survey whose link is down.
func comparisonOnly(s *survey, names clusterNames) Report {
	r := reportOf(s, names)
	r.Findings = r.Findings.Of(migration.Gap)
	r.Complete = len(r.Findings) == 0
	return r
}

// moves returns the chosen namespaces in some states. The journal also has those that have been deleted on Pulsar.
func (fi *finisher) moves(wanted func(state) bool) (names []string) {
	chosen := func(r record) bool { return wanted(state(r.Value)) && covers(fi.opts.Only, r.Owner) }
	for _, r := range fi.journal.list(kindState, chosen) {
		names = append(names, r.Owner)
	}
	slices.Sort(names)
	return names
}

// repeatCleanup does the last step of a move that has ended in a state.
func (fi *finisher) repeatCleanup(ctx context.Context, ended state) error {
	if len(fi.moves(func(s state) bool { return s == ended })) == 0 {
		return migration.ErrNoMove
	}
	return fi.linker.undoShared(ctx)
}

func (fi *finisher) checkReady(ctx context.Context, s *survey) error {
	if err := fi.monitor.recheck(ctx, s); err != nil {
		return err
	}
	return refusal(obstaclesToFinish(s, fi.names(), fi.opts.AcceptGaps))
}

func refusal(obstacles migration.Findings) error {
	if len(obstacles) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrUnderWay, obstacles)
}

func obstaclesToFinish(s *survey, names clusterNames, acceptGaps bool) migration.Findings {
	status := statusOf(s, names, acceptGaps)
	found := status.Findings.Of(migration.Gap, migration.Waiting)
	if acceptGaps {
		found = found.Of(migration.Waiting)
	}
	for _, p := range partitionsOf(s.namespaces...) {
		clients := p.from.clients()
		if clients.Producers > 0 {
			found.Add(migration.Waiting, "Producers are connected to Pulsar.", p.topic.String())
		}
		if clients.Consumers > 0 {
			found.Add(migration.Waiting, "Consumers are connected to Pulsar.", p.topic.String())
		}
	}
	return found
}

// stopReverseReplication compares both sides while a refusal still leaves everything as it is. Then it stops the way back, so that nothing
// writes to Pulsar's topics, and their ends show whether a producer has come after all.
func (fi *finisher) stopReverseReplication(ctx context.Context, s *survey, force bool) error {
	parts := partitionsOf(s.namespaces...)
	unlink := func() error { return fi.linker.unlink(ctx, fi.geminga, namesOf(s.namespaces)) }
	steps := []func() error{
		func() error { return fi.verifier.verify(ctx, comparableIn(s.namespaces)) },
		func() error { return fi.surveyor.refresh(ctx, parts) },
		func() error { return fi.checkReady(ctx, s) },
		unlink,
		func() error { return fi.pause(ctx) },
		func() error { return fi.surveyor.awaitAll(ctx, parts, hasUnsent) },
		func() error { return fi.verifyRest(ctx, s) },
	}
	if force {
		steps = []func() error{unlink}
	}
	if err := runSteps(steps); err != nil {
		return err
	}
	for _, ns := range s.namespaces {
		r := record{Kind: kindState, Owner: ns.String(), Value: string(closing), Digest: digest(ns)}
		if err := fi.journal.put(ctx, r); err != nil {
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
func (fi *finisher) verifyRest(ctx context.Context, s *survey) error {
	grown := filter(comparableIn(s.namespaces), func(p *partition) bool {
		return p.compared == nil || p.compared.err == nil && p.compared.last.Before(p.from.internal.Last)
	})
	if len(grown) == 0 {
		return nil
	}
	if err := fi.verifier.verify(ctx, grown); err != nil || fi.opts.AcceptGaps {
		return err
	}
	return refusal(fi.status(s).Findings.Of(migration.Gap, migration.Waiting))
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

func (lk *linker) unlink(ctx context.Context, c *cluster, namespaces []string) error {
	return lk.undo(ctx, kindList, func(r record) bool { return r.On == c.side && slices.Contains(namespaces, r.Owner) })
}

// unlinkPulsar opens every topic, because only then does Pulsar remove the replicator's cursor, which would keep all later
// messages.
func (fi *finisher) unlinkPulsar(ctx context.Context, namespaces []*namespace) error {
	if err := fi.linker.unlink(ctx, fi.pulsar, namesOf(namespaces)); err != nil {
		return err
	}
	parts := partitionsOf(namespaces...)
	err := fi.surveyor.awaitAll(ctx, parts, func(p *partition) (string, *flow) {
		if p.from.sent != nil {
			return "Pulsar still has a replicator to Geminga.", nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	return fi.keys.dropHolds(ctx, parts)
}

// checkNoLateWrites lists the topics anew, as a late producer may have created one.
func (fi *finisher) checkNoLateWrites(ctx context.Context, namespaces []*namespace, force bool) error {
	if force {
		return nil
	}
	names := namesOf(namespaces)
	now, err := fi.surveyor.survey(ctx, selection{wanted: func(name string, _ state) bool { return slices.Contains(names, name) }})
	if err != nil {
		return err
	}
	for _, ns := range now.namespaces {
		if noted, _ := fi.journal.find(record{Kind: kindState, Owner: ns.String()}); digest(ns) != noted.Digest {
			return fmt.Errorf("%w: the topics of %s have changed on Pulsar while the link was taken down. "+
				"Run copy, which sends what has come, and then finish", ErrUnderWay, ns)
		}
	}
	return nil
}

// release puts the policies in force that have waited. The topics' come first: they may keep what the namespace's would delete.
func (fi *finisher) release(ctx context.Context, namespaces []*namespace) error {
	names := namesOf(namespaces)
	topics := filter(topicsOf(namespaces...), func(t *topic) bool { return t.inGeminga != absent })
	return runSteps([]func() error{
		func() error {
			return fi.linker.undo(ctx, kindReader, func(r record) bool { return slices.Contains(names, r.Owner) })
		},
		func() error {
			return each(ctx, fi.activity, "Setting policies", topics, func(ctx context.Context, t *topic) error {
				return fi.policies.setTopicPolicies(ctx, t, true)
			})
		},
		func() error {
			return fi.linker.undo(ctx, kindPolicy, func(r record) bool { return r.On == onGeminga && slices.Contains(names, r.Owner) })
		},
		func() error { return fi.pause(ctx) },
		func() error {
			return each(ctx, fi.activity, "Setting policies", namespaces, fi.policies.restoreNamespacePolicies)
		},
	})
}

// end restores Pulsar, and returns the names of the namespaces. Geminga's policies that are still overridden stay so: they keep
// messages that may be nowhere else.
func (fi *finisher) end(ctx context.Context, surveyed []*namespace, ended state) ([]string, error) {
	if err := fi.endMoves(ctx, partitionsOf(surveyed...)); err != nil {
		return nil, err
	}
	if err := fi.verifier.deleteCheckpoints(ctx); err != nil {
		return nil, err
	}
	fi.activity.Begin("Restoring Pulsar", 0)
	names := fi.moves(state.underWay)
	for _, name := range names {
		own := func(r record) bool { return r.Owner == name }
		err := runSteps([]func() error{
			func() error { return fi.linker.undo(ctx, kindList, own) },
			func() error { return fi.linker.undo(ctx, kindReader, own) },
			func() error {
				return fi.linker.undo(ctx, kindPolicy, func(r record) bool { return own(r) && r.On == onPulsar })
			},
			func() error { return fi.journal.setState(ctx, name, ended) },
		})
		if err != nil {
			return nil, err
		}
	}
	return names, fi.linker.undoShared(ctx)
}
