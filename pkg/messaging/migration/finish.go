package migration

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
)

// Finish ends the move of namespaces whose clients have all left Pulsar, and returns their names. Unless force is set it is ErrUnderWay
// while anything would be left behind.
func (j *Job) Finish(ctx context.Context, force bool) ([]string, error) {
	s, err := j.survey(ctx, func(_, state string) bool { return state != stateFinished })
	if err != nil {
		return nil, err
	}
	if len(j.moves(underWay)) == 0 {
		if len(j.moves(func(state string) bool { return state == stateFinished })) == 0 {
			return nil, ErrNoMove
		}
		return nil, j.undoShared(ctx)
	}
	if !force {
		if err := j.checkReady(ctx, s); err != nil {
			return nil, err
		}
	}
	s.namespaces = slices.DeleteFunc(s.namespaces, func(ns *namespace) bool { return !underWay(ns.state) })
	if err := j.readDetails(ctx, topicsOf(s.namespaces...)); err != nil {
		return nil, err
	}
	open := slices.DeleteFunc(slices.Clone(s.namespaces), func(ns *namespace) bool { return ns.state == stateClosing })
	for _, step := range []func() error{
		func() error { return j.copyAll(ctx, open) },
		func() error { return j.drain(ctx, open, force) },
		func() error { return j.unlinkPulsar(ctx, s.namespaces) },
		func() error { return j.checkNothingCame(ctx, s.namespaces, force) },
		func() error { return j.release(ctx, s.namespaces) },
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return j.end(ctx, stateFinished)
}

// moves returns the chosen namespaces in some states. The journal also has those that have been deleted on Pulsar.
func (j *Job) moves(wanted func(state string) bool) (names []string) {
	for _, r := range j.journal.list(kindState, func(r record) bool { return wanted(r.Value) && j.covers(r.Owner) }) {
		names = append(names, r.Owner)
	}
	slices.Sort(names)
	return names
}

func (j *Job) checkReady(ctx context.Context, s *survey) error {
	open := &survey{namespaces: slices.DeleteFunc(slices.Clone(s.namespaces), func(ns *namespace) bool { return ns.state == stateClosing })}
	if err := j.lookAgain(ctx, open); err != nil {
		return err
	}
	status := j.status(open)
	if status.Total.Finish {
		return nil
	}
	found := status.Findings.Of(Waiting)
	if !j.opts.AcceptGaps {
		found = status.Findings.Of(Gap, Waiting)
	}
	for _, p := range partitionsOf(open.namespaces...) {
		if len(p.from.Publishers) > 0 {
			found.add(Waiting, "Producers are connected to Pulsar.", p.topic.Name.String())
		}
		if p.from.consumers() > 0 {
			found.add(Waiting, "Consumers are connected to Pulsar.", p.topic.Name.String())
		}
	}
	return fmt.Errorf("%w: %s", ErrUnderWay, found)
}

func (j *Job) unlink(ctx context.Context, c *cluster, namespaces ...string) error {
	return j.undo(ctx, kindList, func(r record) bool { return r.On == c.title && slices.Contains(namespaces, r.Owner) })
}

func namesOf(namespaces []*namespace) (names []string) {
	for _, ns := range namespaces {
		names = append(names, ns.String())
	}
	return names
}

// awaitAll looks at partitions until pending gives no reason for any.
func (j *Job) awaitAll(ctx context.Context, parts []*partition, pending func(*partition) string) error {
	return j.await(ctx, func() (string, error) {
		if err := j.lookAt(ctx, parts); err != nil {
			return "", err
		}
		if parts = slices.DeleteFunc(parts, func(p *partition) bool { return pending(p) == "" }); len(parts) == 0 {
			return "", nil
		}
		return pending(parts[0]) + " " + parts[0].name.String(), nil
	})
}

// drain stops the way back first. Then nothing writes to Pulsar's topics, and their ends show whether a producer has come after all.
func (j *Job) drain(ctx context.Context, namespaces []*namespace, force bool) error {
	if err := j.unlink(ctx, j.geminga, namesOf(namespaces)...); err != nil {
		return err
	}
	if !force {
		if err := j.Pause(ctx); err != nil {
			return err
		}
		if err := j.awaitAll(ctx, partitionsOf(namespaces...), func(p *partition) string {
			if r, linked := p.from.replicator(j.geminga); p.from.exists && p.name.IsPersistent() && (!linked || r.Backlog > 0) {
				return "Pulsar has not sent all of"
			}
			return ""
		}); err != nil {
			return err
		}
	}
	for _, ns := range namespaces {
		if err := j.journal.put(ctx, record{Kind: kindState, Owner: ns.String(), Value: stateClosing, Digest: digest(ns)}); err != nil {
			return err
		}
	}
	return nil
}

// digest changes when a topic of Pulsar's gets an entry.
func digest(ns *namespace) string {
	sum := sha256.New()
	for _, p := range partitionsOf(ns) {
		if in := p.from.internal; in.Entries > 0 {
			fmt.Fprintln(sum, p.name, in.Last)
		}
	}
	return fmt.Sprintf("%.10x", sum.Sum(nil))
}

// unlinkPulsar opens every topic, because only then does Pulsar remove the replicator's cursor, which would keep all later messages.
func (j *Job) unlinkPulsar(ctx context.Context, namespaces []*namespace) error {
	if err := j.unlink(ctx, j.pulsar, namesOf(namespaces)...); err != nil {
		return err
	}
	if err := j.dropHolds(ctx, partitionsOf(namespaces...)); err != nil {
		return err
	}
	return j.awaitAll(ctx, partitionsOf(namespaces...), func(p *partition) string {
		if _, linked := p.from.replicator(j.geminga); linked {
			return "Pulsar still has a replicator to Geminga for"
		}
		return ""
	})
}

// checkNothingCame lists the topics anew, as a late producer may have created one.
func (j *Job) checkNothingCame(ctx context.Context, namespaces []*namespace, force bool) error {
	if force {
		return nil
	}
	now, err := j.survey(ctx, func(name, _ string) bool { return slices.Contains(namesOf(namespaces), name) })
	if err != nil {
		return err
	}
	for _, ns := range now.namespaces {
		if digest(ns) != j.journal.state(ns.String()).Digest {
			return fmt.Errorf("%w: the topics of %s have changed on Pulsar while the link was taken down. Run copy, which sends what has come, "+
				"and then finish", ErrUnderWay, ns)
		}
	}
	return nil
}

// release puts the policies in force that have waited. The topics' come first: they may keep what the namespace's would delete.
func (j *Job) release(ctx context.Context, namespaces []*namespace) error {
	err := each(ctx, j, "Setting policies", topicsOf(namespaces...), func(ctx context.Context, t *topic) error {
		if t.inGeminga == absent {
			return nil
		}
		return j.setTopicPolicies(ctx, t, true)
	})
	if err != nil {
		return err
	}
	if err := j.Pause(ctx); err != nil {
		return err
	}
	return each(ctx, j, "Setting policies", namespaces, j.releaseNamespace)
}

func (j *Job) releaseNamespace(ctx context.Context, ns *namespace) error {
	r, held := j.journal.find(record{Kind: kindHeld, Owner: ns.String()})
	if !held {
		return nil
	}
	var before map[string]string
	if err := json.Unmarshal([]byte(r.Value), &before); err != nil {
		return fmt.Errorf("the record of %s in %s: %w", ns, JournalNamespace, err)
	}
	for _, v := range slices.Backward(j.values(ns)) {
		if v.off == "" {
			continue
		}
		// What the namespace had on Geminga wins over a mere default of Pulsar's.
		if err := j.geminga.set(ctx, v.at, cmp.Or(v.json, before[v.at.Path], j.forGeminga(v))); err != nil {
			return err
		}
	}
	return j.journal.remove(ctx, r)
}

// end restores Pulsar. Geminga's policies that are still overridden stay so: they keep messages that may be nowhere else.
func (j *Job) end(ctx context.Context, state string) ([]string, error) {
	j.step.Store(&step{what: "Restoring Pulsar"})
	names := j.moves(underWay)
	for _, name := range names {
		if err := j.undo(ctx, kindList, func(r record) bool { return r.Owner == name }); err != nil {
			return nil, err
		}
		if err := j.undo(ctx, kindPolicy, func(r record) bool { return r.Owner == name && r.On == j.pulsar.title }); err != nil {
			return nil, err
		}
		if err := j.journal.setState(ctx, name, state); err != nil {
			return nil, err
		}
	}
	return names, j.undoShared(ctx)
}

// Cancel ends the move of namespaces whose clients are all on Pulsar, and returns their names. Unless force is set it is ErrUnderWay
// while Geminga has clients, or messages that Pulsar lacks. Geminga keeps its copy.
func (j *Job) Cancel(ctx context.Context, force bool) ([]string, error) {
	s, err := j.survey(ctx, func(_, state string) bool { return underWay(state) })
	if err != nil {
		return nil, err
	}
	if len(j.moves(underWay)) == 0 {
		if len(j.moves(func(state string) bool { return state == stateCancelled })) == 0 {
			return nil, ErrNoMove
		}
		return nil, j.undoShared(ctx)
	}
	if !force {
		if err := j.checkReturned(ctx, s); err != nil {
			return nil, err
		}
	}
	for _, ns := range s.namespaces { // so that an Update does not link it again
		if err := j.journal.setState(ctx, ns.String(), stateCopying); err != nil {
			return nil, err
		}
	}
	if err := j.unlinkPulsar(ctx, s.namespaces); err != nil {
		return nil, err
	}
	return j.end(ctx, stateCancelled)
}

// checkReturned waits until Geminga has sent what it had at the first look. Later entries are Pulsar's, as Geminga has no producers.
func (j *Job) checkReturned(ctx context.Context, s *survey) error {
	var found Findings
	first := map[*partition]view{}
	for _, p := range partitionsOf(s.namespaces...) {
		first[p] = p.to
		if len(p.to.Publishers)+p.to.consumers() > 0 {
			found.add(Waiting, "Clients are connected to Geminga.", p.topic.Name.String())
		}
		ns := p.topic.namespace
		if _, returns := p.to.replicator(j.pulsar); !returns && p.to.internal.Entries > 0 && ns.state != stateCopying {
			found.add(Waiting, "Geminga does not replicate to Pulsar, which lacks what has been published there since that ended.", p.topic.Name.String())
		}
	}
	if len(found) > 0 {
		return fmt.Errorf("%w: %s", ErrUnderWay, found)
	}
	return j.awaitAll(ctx, partitionsOf(s.namespaces...), func(p *partition) string {
		if back, _ := p.to.replicator(j.pulsar); back.Backlog > 0 && !p.to.hasSent(j.pulsar, first[p]) {
			return "Geminga has not sent Pulsar all of"
		}
		return ""
	})
}
