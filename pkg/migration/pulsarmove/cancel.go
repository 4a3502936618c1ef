package pulsarmove

import (
	"context"
	"strings"

	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
)

// cancel implements Job.Cancel.
func (fi *finisher) cancel(ctx context.Context, force bool) (e Ending, err error) {
	which := inState(state.underWay)
	which.onlyGeminga = true
	s, err := fi.surveyor.survey(ctx, which)
	if err != nil {
		return e, err
	}
	if len(fi.moves(state.underWay)) == 0 {
		return e, fi.repeatCleanup(ctx, cancelled)
	}
	if !force {
		if err := refusal(obstaclesToCancel(s)); err != nil {
			return e, err
		}
		if err := fi.awaitReturned(ctx, partitionsOf(s.namespaces...)); err != nil {
			return e, err
		}
	}
	for _, ns := range s.namespaces { // so that an Update does not link it again
		if err := fi.journal.setState(ctx, ns.String(), copying); err != nil {
			return e, err
		}
	}
	if err := fi.linker.unlink(ctx, fi.geminga, namesOf(s.namespaces)); err != nil {
		return e, err
	}
	if err := fi.unlinkPulsar(ctx, s.namespaces); err != nil {
		return e, err
	}
	e.Namespaces, err = fi.end(ctx, s.namespaces, cancelled)
	return e, err
}

func obstaclesToCancel(s *survey) (found migration.Findings) {
	for _, p := range partitionsOf(s.namespaces...) {
		if p.to.clients() != (Clients{}) {
			found.Add(migration.Waiting, "Clients are connected to Geminga.", p.topic.String())
		}
		if !p.to.linked && p.to.internal.Entries > 0 && p.topic.namespace.state != copying {
			const text = "Geminga does not replicate to Pulsar, which lacks what has been published there since that ended."
			found.Add(migration.Waiting, text, p.topic.String())
		}
	}
	return found
}

// awaitReturned waits until Geminga has sent what it has now. Later entries are Pulsar's, as Geminga has no producers.
func (fi *finisher) awaitReturned(ctx context.Context, parts []*partition) error {
	last := map[*partition]adminclient.Position{}
	for _, p := range parts {
		last[p] = p.to.internal.Last
	}
	pending := func(p *partition) (string, *flow) {
		const unsent = "Geminga has not sent Pulsar everything."
		back := p.to.replicator
		switch {
		case back.Backlog == 0 || p.to.hasSent(last[p]):
			return "", nil
		case back.stuck():
			return unsent + " " + strings.TrimSuffix(back.WhyIdle, ".") + ".", p.to.flow()
		}
		return unsent, p.to.flow()
	}
	behind := filter(parts, func(p *partition) bool { return p.to.replicator.Backlog > 0 })
	return fi.surveyor.awaitAll(ctx, behind, pending)
}
