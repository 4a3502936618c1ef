package pulsarmove

import (
	"context"
	"strings"

	"geminga/pkg/remote/adminclient"
)

// Cancel ends the move of namespaces whose clients are all on Pulsar. Unless force is set it is ErrUnderWay while Geminga has
// clients, or messages that Pulsar lacks. Geminga keeps its copy.
func (j *Job) Cancel(ctx context.Context, force bool) (e Ending, err error) {
	which := inState(state.underWay)
	which.onlyGeminga = true
	s, err := j.survey(ctx, which)
	if err != nil {
		return e, err
	}
	if len(j.moves(state.underWay)) == 0 {
		return e, j.endAgain(ctx, cancelled)
	}
	if !force {
		if err := refusal(obstaclesToCancel(s)); err != nil {
			return e, err
		}
		if err := j.awaitReturned(ctx, partitionsOf(s.namespaces...)); err != nil {
			return e, err
		}
	}
	for _, ns := range s.namespaces { // so that an Update does not link it again
		if err := j.journal.setState(ctx, ns.String(), copying); err != nil {
			return e, err
		}
	}
	if err := j.unlink(ctx, j.geminga, namesOf(s.namespaces)); err != nil {
		return e, err
	}
	if err := j.unlinkPulsar(ctx, s.namespaces); err != nil {
		return e, err
	}
	e.Namespaces, err = j.end(ctx, s.namespaces, cancelled)
	return e, err
}

func obstaclesToCancel(s *survey) (found Findings) {
	for _, p := range partitionsOf(s.namespaces...) {
		if p.to.clients() != (Clients{}) {
			found.Add(Waiting, "Clients are connected to Geminga.", p.topic.String())
		}
		if !p.to.linked && p.to.internal.Entries > 0 && p.topic.namespace.state != copying {
			const text = "Geminga does not replicate to Pulsar, which lacks what has been published there since that ended."
			found.Add(Waiting, text, p.topic.String())
		}
	}
	return found
}

// awaitReturned waits until Geminga has sent what it has now. Later entries are Pulsar's, as Geminga has no producers.
func (j *Job) awaitReturned(ctx context.Context, parts []*partition) error {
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
	behind := those(parts, func(p *partition) bool { return p.to.replicator.Backlog > 0 })
	return j.awaitAll(ctx, behind, pending)
}
