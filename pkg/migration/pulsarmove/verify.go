package pulsarmove

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/migration/verification"
	"geminga/rpc/pulsarpb"
)

// Report is what a comparison of both sides has found.
type Report struct {
	Pulsar     string     `json:"pulsar"` // the clusters' names
	Geminga    string     `json:"geminga"`
	Namespaces []Compared `json:"namespaces"`
	Total      Compared   `json:"total"`
	// Complete says that Geminga has all that Pulsar had when the comparison began, and that no subscription has lost any of it.
	Complete bool      `json:"complete"`
	Findings Findings  `json:"findings"`
	Problems []Problem `json:"problems"`
}

// Compared counts what has been read from Pulsar, of a namespace or of all.
type Compared struct {
	Name          string `json:"name,omitempty"`
	Partitions    int    `json:"partitions"`
	Subscriptions int    `json:"subscriptions"` // once for each partition
	verification.Totals
	Resumed int64 `json:"resumed"` // of the entries, those that an interrupted run had compared
}

// Problem names entries of a partition.
type Problem struct {
	Partition string `json:"partition"`
	verification.Problem
}

// compared is the outcome for one partition.
type compared struct {
	verification.Result
	resumed int64
	last    adminclient.Position // Pulsar's last entry, if all up to there has been read

	err      error
	refused  bool // err is a policy's refusal of a reader
	heldBack bool // a transaction on Geminga has kept the reader from entries that may be those which seem to be missing
	retained bool // Pulsar keeps acknowledged messages on purpose
}

// Verify reads the logs of both sides, and compares them. If it is interrupted, the next run goes on where it has stopped.
func (j *Job) Verify(ctx context.Context) (Report, error) {
	s, err := j.surveyMove(ctx)
	if err == nil {
		err = j.verify(ctx, comparableIn(s.namespaces))
	}
	if err != nil {
		return Report{}, err
	}
	return reportOf(s, j.names()), nil
}

// verify is compareAll with checkpoints that outlast the job, and with the policies lifted that refuse its readers.
func (j *Job) verify(ctx context.Context, parts []*partition) error {
	return j.withStoredCheckpoints(ctx, func() error {
		if err := j.compareAll(ctx, parts); err != nil {
			return err
		}
		return j.compareRefused(ctx, parts)
	})
}

// comparableIn returns the partitions that both sides should have. Of the others a status says what they wait for.
func comparableIn(namespaces []*namespace) []*partition {
	return those(partitionsOf(namespaces...), func(p *partition) bool {
		return p.topic.namespace.state == linked && p.name.IsPersistent() && p.from.exists && p.mayBeOnGeminga()
	})
}

func reportOf(s *survey, names clusterNames) Report {
	status := statusOf(s, names, false)
	r := Report{
		Pulsar: names.pulsar, Geminga: names.geminga, Complete: status.Total.SwitchConsumers, Findings: status.Findings,
		Problems: []Problem{},
	}
	for _, ns := range s.namespaces {
		n := Compared{Name: ns.String()}
		for _, p := range those(partitionsOf(ns), func(p *partition) bool { return p.compared != nil }) {
			n.add(p)
			r.Total.add(p)
			for _, problem := range p.compared.Problems {
				r.Problems = append(r.Problems, Problem{p.name.String(), problem})
			}
		}
		r.Namespaces = append(r.Namespaces, n)
	}
	return r
}

func (c *Compared) add(p *partition) {
	c.Partitions++
	c.Subscriptions += len(p.from.durable())
	c.Totals.Add(p.compared.Totals)
	c.Resumed += p.compared.resumed
}

// compareAll sets partition.compared. It fails only when ctx ends.
func (j *Job) compareAll(ctx context.Context, parts []*partition) error {
	s := &step{what: "Comparing entries"}
	for _, p := range parts {
		s.all += p.from.internal.Entries + max(0, p.from.internal.Compacted.Entries)
	}
	j.step.Store(s)
	var unreachable atomic.Pointer[compared] // so that a thousand partitions do not each wait for it
	return atOnce(ctx, parts, func(ctx context.Context, p *partition) error {
		p.compared = unreachable.Load()
		if p.compared != nil {
			return nil
		}
		c := &compared{}
		c.err = j.compare(ctx, p, c, &s.done)
		c.refused = isRefusedByPolicy(c.err)
		if errors.Is(c.err, client.ErrUnreachable) {
			unreachable.Store(&compared{err: c.err})
		}
		p.compared = c
		return ctx.Err()
	})
}

// compare reads Geminga's positions before Pulsar's, so that a copy which runs meanwhile cannot put them ahead.
func (j *Job) compare(ctx context.Context, p *partition, c *compared, done *atomic.Int64) error {
	to, err := j.geminga.look(ctx, p.name, j.pulsar)
	if err != nil {
		return err
	}
	from, err := j.pulsar.look(ctx, p.name, j.geminga)
	if err != nil || from.internal.Entries == 0 && !from.compacted() {
		c.last = from.internal.Last
		return err
	}
	run := verification.Comparison{Partition: comparisonOf(&from, &to, j.names())}
	if most := j.geminga.settings.number("maxMessageSize"); most < j.pulsar.settings.number("maxMessageSize") {
		run.MaxBody = int(most)
	}
	run.From = j.checkpoints.find(p.name, &run.Partition)
	c.resumed = run.From.Result.Entries
	done.Add(c.resumed)
	run.SameSchema = func(ctx context.Context, source, target int64) (bool, error) {
		return j.sameSchema(ctx, p.name, source, target)
	}
	run.Progress = func(entries int64, reached *verification.Checkpoint) {
		done.Add(entries)
		j.checkpoints.note(p.name, reached)
	}
	c.Result, err = j.run(ctx, p.name, &run, from.compacted())
	if err != nil {
		return err
	}
	if !run.Through.Before(from.internal.Last) {
		c.last = from.internal.Last
	}
	return j.weigh(ctx, p.name, c)
}

// comparisonOf takes the views of both sides.
func comparisonOf(from, to *view, names clusterNames) verification.Partition {
	p := verification.Partition{Source: names.pulsar, Target: names.geminga, Through: from.internal.Last}
	if from.linked && from.sent != nil && from.replicator.Backlog > 0 {
		p.Through = *from.sent
	}
	if ledgers := to.internal.Ledgers; len(ledgers) > 0 {
		p.TargetStart = ledgers[0].ID
	}
	for _, name := range from.durable() {
		source, known := from.internal.Cursors[name]
		if !known { // it is younger than the positions
			source.Acknowledged = adminclient.Earliest
		}
		target, exists := to.internal.Cursors[name]
		if !exists {
			target.Acknowledged = adminclient.Earliest
		}
		s := verification.Subscription{Name: name, Source: source, Passed: verification.Unrecorded(target)}
		if passed := to.passed(name); passed != nil {
			s.Passed = *passed
		}
		p.Subscriptions = append(p.Subscriptions, s)
	}
	return p
}

// run opens Pulsar's log first, so Geminga's ends at a later moment.
func (j *Job) run(
	ctx context.Context, name naming.TopicName, c *verification.Comparison, compacted bool,
) (none verification.Result, _ error) {
	source, err := j.openLog(ctx, j.pulsar, name, c.From.Source, false)
	if err != nil {
		return none, err
	}
	defer source.Close(ctx)
	c.SourceLog, c.TargetLog = source, emptyLog{}
	if compacted {
		view, err := j.openLog(ctx, j.pulsar, name, c.From.Source, true)
		if err != nil {
			return none, err
		}
		defer view.Close(ctx)
		c.SourceLog = verification.WithCompacted(source, view)
	}
	target, err := j.openLog(ctx, j.geminga, name, c.From.Target, false)
	if client.HasCode(err, pulsarpb.ServerError_TopicNotFound) {
		return c.Run(ctx)
	}
	if err != nil {
		return none, err
	}
	defer target.Close(ctx)
	c.TargetLog = target
	return c.Run(ctx)
}

// weigh asks for what decides how much the problems matter.
func (j *Job) weigh(ctx context.Context, name naming.TopicName, c *compared) error {
	if slices.ContainsFunc(c.Problems, func(p verification.Problem) bool { return p.Kind == verification.Missing }) {
		open, err := j.geminga.transactionsIn(ctx, name)
		if err != nil {
			return err
		}
		c.heldBack = open > 0
	}
	if slices.ContainsFunc(c.Problems, func(p verification.Problem) bool { return p.Acknowledged }) {
		p := policyOf(retentionField)
		inForce, err := j.pulsar.policyInForce(ctx, p, name.Partitioned(), p.byDefault(j.pulsar.settings))
		c.retained = decoded[retention](inForce).keepsAnything()
		return err
	}
	return nil
}
