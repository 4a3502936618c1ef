package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Status is how far a move has got.
type Status struct {
	Pulsar     string     `json:"pulsar"` // the clusters' names
	Geminga    string     `json:"geminga"`
	Namespaces []Progress `json:"namespaces"`
	Total      Progress   `json:"total"`
	Findings   Findings   `json:"findings"`
}

// Progress is that of a namespace, or of all. A batch of messages is one entry, and a client counts once for each partition.
type Progress struct {
	Name  string `json:"name,omitempty"`
	State string `json:"state,omitempty"` // "not copied", "copying", "linked" or "closing"

	Entries  int64 `json:"entries"`  // that Pulsar stores
	ToSend   int64 `json:"toSend"`   // by Pulsar
	ToReturn int64 `json:"toReturn"` // from Geminga to Pulsar
	Again    int64 `json:"again"`    // what consumers that switched now would get a second time

	OnPulsar  Clients `json:"onPulsar"`
	OnGeminga Clients `json:"onGeminga"`

	// Arrived says that Geminga has every topic and subscription, and all that Pulsar sends of what it had a moment ago.
	Arrived bool `json:"arrived"`
	// Gaps says that Pulsar may hold messages that it does not send.
	Gaps bool `json:"gaps"`
	// Returns says that what is published on Geminga goes to Pulsar too.
	Returns bool `json:"returns"`

	SwitchConsumers bool `json:"safeToSwitchConsumers"`
	SwitchProducers bool `json:"safeToSwitchProducers"`
	Finish          bool `json:"safeToFinish"`
}

// Clients are those that are connected.
type Clients struct {
	Producers int `json:"producers"`
	Consumers int `json:"consumers"`
}

func (p *Progress) add(o Progress) {
	p.Entries += o.Entries
	p.ToSend += o.ToSend
	p.ToReturn += o.ToReturn
	p.Again += o.Again
	p.OnPulsar = Clients{p.OnPulsar.Producers + o.OnPulsar.Producers, p.OnPulsar.Consumers + o.OnPulsar.Consumers}
	p.OnGeminga = Clients{p.OnGeminga.Producers + o.OnGeminga.Producers, p.OnGeminga.Consumers + o.OnGeminga.Consumers}
	p.Arrived, p.Gaps, p.Returns = p.Arrived && o.Arrived, p.Gaps || o.Gaps, p.Returns && o.Returns
}

func (p *Progress) judge(acceptGaps bool) {
	p.SwitchConsumers = p.Arrived && (acceptGaps || !p.Gaps)
	p.SwitchProducers = p.SwitchConsumers && (p.Returns || p.OnPulsar.Consumers == 0)
	p.Finish = p.SwitchConsumers && p.OnPulsar == Clients{}
}

// Status changes nothing. It is ErrNoMove if no namespace has been copied, or all are finished.
func (j *Job) Status(ctx context.Context) (Status, error) {
	s, err := j.survey(ctx, func(_, state string) bool { return state != stateFinished })
	if err != nil {
		return Status{}, err
	}
	if !slices.ContainsFunc(s.namespaces, func(ns *namespace) bool { return underWay(ns.state) }) {
		return Status{}, ErrNoMove
	}
	err = j.lookAgain(ctx, s)
	return j.status(s), err
}

// lookAgain tells a replicator that keeps up with its producers, and may never have an empty backlog, from one that is behind.
// Then it checks the compacted topics.
func (j *Job) lookAgain(ctx context.Context, s *survey) error {
	behind := slices.DeleteFunc(partitionsOf(s.namespaces...), func(p *partition) bool { return p.caughtUp || p.topic.namespace.state != stateLinked })
	if len(behind) > 0 {
		if err := j.Pause(ctx); err != nil {
			return err
		}
		if err := j.lookAt(ctx, behind); err != nil {
			return err
		}
	}
	return j.checkKeys(ctx, s)
}

func (j *Job) status(s *survey) Status {
	status := Status{Pulsar: j.pulsar.name, Geminga: j.geminga.name, Total: Progress{Arrived: true, Returns: true}, Findings: append(Findings{}, s.findings...)}
	for _, ns := range s.namespaces {
		progress := Progress{Name: ns.String(), State: ns.state, Arrived: ns.state == stateLinked, Returns: true}
		var found Findings
		switch ns.state {
		case "", stateCancelled:
			progress.State = "not copied"
			fallthrough
		case stateCopying:
			found.add(Waiting, "A namespace is not copied yet. Run copy.", ns.String())
		case stateClosing:
			found.add(Waiting, "A finish was interrupted. Run it again.", ns.String())
		}
		for _, p := range partitionsOf(ns) {
			progress.add(j.progress(p, &found))
		}
		progress.Gaps = len(found.Of(Gap)) > 0
		progress.judge(j.opts.AcceptGaps)
		status.Total.add(progress)
		status.Namespaces = append(status.Namespaces, progress)
		for _, f := range found {
			status.Findings.add(f.Level, f.Text, f.Subjects...)
		}
	}
	status.Total.judge(j.opts.AcceptGaps)
	return status
}

func (j *Job) progress(p *partition, found *Findings) Progress {
	forward, linked := p.from.replicator(j.geminga)
	back, returns := p.to.replicator(j.pulsar)
	progress := Progress{
		Entries: p.from.internal.Entries, ToSend: forward.Backlog, ToReturn: back.Backlog, Returns: true,
		OnPulsar: Clients{len(p.from.Publishers), p.from.consumers()}, OnGeminga: Clients{len(p.to.Publishers), p.to.consumers()},
	}
	if !linked {
		progress.ToSend = progress.Entries
	}
	subject := p.topic.Name.String()
	if j.checkGaps(p, found); p.topic.namespace.state != stateLinked {
		return progress
	}
	if p.to.exists && p.name.IsPersistent() && (!returns || back.stuck()) {
		progress.Returns = false
		found.add(Note, strings.TrimSpace("What is published on Geminga does not reach Pulsar. "+back.WhyIdle), subject)
	}
	if why := p.awaits(linked, forward.Connected); why != "" {
		found.add(Waiting, why, subject)
	} else {
		progress.Arrived = true
	}
	if linked && p.name.IsPersistent() {
		progress.Again = p.again(forward.Backlog)
	}
	p.reportLacks(found)
	return progress
}

// awaits says why a partition has not arrived, or is empty.
func (p *partition) awaits(linked, connected bool) string {
	switch {
	case p.topic.stored() && p.topic.inGeminga != p.topic.Partitions:
		return "A topic is not on Geminga with the same partitions. Run copy."
	case p.name.IsPersistent() && slices.ContainsFunc(p.from.durable(), func(name string) bool { return !p.to.Subscriptions[name].Durable }):
		return "A subscription is not on Geminga yet. Run copy."
	case p.caughtUp:
		return ""
	case !linked:
		return "Pulsar has no replicator to Geminga. Run copy; if that does not help, see Pulsar's log."
	case !connected:
		return "Pulsar's replicator is not connected. If it stays so, Pulsar's log says why."
	}
	return "Entries are on their way."
}

// again returns the entries that consumers would get a second time.
func (p *partition) again(onTheirWay int64) (entries int64) {
	for _, name := range p.from.durable() {
		if to := p.to.Subscriptions[name]; len(to.Consumers) == 0 {
			entries += max(0, to.Backlog+onTheirWay-p.from.Subscriptions[name].Backlog)
		}
	}
	return entries
}

// longestBacklog is 0 with replicated subscriptions, whose markers Pulsar counts and Geminga does not store.
func (p *partition) longestBacklog() (longest int64) {
	for _, name := range p.from.durable() {
		from := p.from.Subscriptions[name]
		if from.Replicated || p.to.Subscriptions[name].Replicated {
			return 0
		}
		longest = max(longest, from.Backlog)
	}
	return longest
}

// exceeds reports that a backlog on Pulsar has more entries than Geminga has and gets. Geminga deletes nothing during a move.
func (j *Job) exceeds(p *partition, backlog int64) bool {
	forward, linked := p.from.replicator(j.geminga)
	return linked && p.name.IsPersistent() && backlog > p.to.internal.Entries+forward.Backlog
}

// reportLacks finds what the replicator has passed, and Geminga has not got.
func (p *partition) reportLacks(found *Findings) {
	if p.reportKeys(found); p.lacksBacklog {
		found.add(Gap, "A backlog on Pulsar has more entries than Geminga has got. Pulsar does not send messages that are for other clusters "+
			"or come from them, aborted ones, or the marks of transactions.", p.topic.Name.String())
	}
}

// Await looks again and again, until done is true of what look returns. It outlasts failures of a cluster, and ends with ErrStalled
// if something has not arrived, and the backlog has not shrunk for Options.Patience.
func (j *Job) Await(ctx context.Context, look func(context.Context) (Status, error), done func(Status) bool) (Status, error) {
	least, since := int64(-1), time.Now()
	for {
		status, err := look(ctx)
		switch {
		case err == nil && done(status), ctx.Err() != nil, errors.Is(err, ErrNoMove), errors.Is(err, ErrBlocked):
			return status, err
		case err == nil && status.Total.Arrived:
			least, since = -1, time.Now()
		case err == nil && (least < 0 || status.Total.ToSend < least):
			least, since = status.Total.ToSend, time.Now()
		case time.Since(since) <= j.opts.Patience:
		case err != nil:
			return status, err
		default:
			return status, fmt.Errorf("%w: %s", ErrStalled, status.Findings.Of(Waiting))
		}
		if err := j.Pause(ctx); err != nil {
			return status, err
		}
	}
}
