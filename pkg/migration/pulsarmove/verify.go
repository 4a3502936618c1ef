package pulsarmove

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration"
	"geminga/pkg/migration/verification"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// Report is what a comparison of both sides has found.
type Report struct {
	Pulsar     string     `json:"pulsar"` // the clusters' names
	Geminga    string     `json:"geminga"`
	Namespaces []Compared `json:"namespaces"`
	Total      Compared   `json:"total"`
	// Complete says that Geminga has all that Pulsar had when the comparison began, and that no subscription has lost any of it.
	Complete bool               `json:"complete"`
	Findings migration.Findings `json:"findings"`
	Problems []Problem          `json:"problems"`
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
	retained bool // a retention policy keeps acknowledged messages on Pulsar
}

// verifier compares the logs of both clusters.
type verifier struct {
	*env
	policies *policyEditor

	checkpoints *checkpoints
}

// verify is compareAll with checkpoints that outlast the job, and with the policies lifted that refuse its readers.
func (vf *verifier) verify(ctx context.Context, parts []*partition) error {
	return vf.withStoredCheckpoints(ctx, func() error {
		if err := vf.compareAll(ctx, parts); err != nil {
			return err
		}
		return vf.compareRefused(ctx, parts)
	})
}

// comparableIn returns the partitions that both sides should have. Of the others a status says what they wait for.
func comparableIn(namespaces []*namespace) []*partition {
	return filter(partitionsOf(namespaces...), func(p *partition) bool {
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
		for _, p := range filter(partitionsOf(ns), func(p *partition) bool { return p.compared != nil }) {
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
func (vf *verifier) compareAll(ctx context.Context, parts []*partition) error {
	var total int64
	for _, p := range parts {
		total += p.from.internal.Entries + max(0, p.from.internal.Compacted.Entries)
	}
	done := vf.activity.Begin("Comparing entries", total)
	var unreachable atomic.Pointer[compared] // so that a thousand partitions do not each wait for it
	return inParallel(ctx, parts, func(ctx context.Context, p *partition) error {
		p.compared = unreachable.Load()
		if p.compared != nil {
			return nil
		}
		c := &compared{}
		c.err = vf.compare(ctx, p, c, done)
		c.refused = isRefusedByPolicy(c.err)
		if errors.Is(c.err, client.ErrUnreachable) {
			unreachable.Store(&compared{err: c.err})
		}
		p.compared = c
		return ctx.Err()
	})
}

// compare reads Geminga's positions before Pulsar's, so that a copy which runs meanwhile cannot put them ahead.
func (vf *verifier) compare(ctx context.Context, p *partition, c *compared, done *atomic.Int64) error {
	to, err := vf.geminga.readView(ctx, p.name, vf.pulsar)
	if err != nil {
		return err
	}
	from, err := vf.pulsar.readView(ctx, p.name, vf.geminga)
	if err != nil || from.internal.Entries == 0 && !from.compacted() {
		c.last = from.internal.Last
		return err
	}
	run := verification.Comparison{Partition: comparisonOf(&from, &to, vf.names())}
	if most := vf.geminga.settings.number("maxMessageSize"); most < vf.pulsar.settings.number("maxMessageSize") {
		run.MaxBody = int(most)
	}
	run.From = vf.checkpoints.find(p.name, &run.Partition)
	c.resumed = run.From.Result.Entries
	done.Add(c.resumed)
	run.SameSchema = func(ctx context.Context, source, target int64) (bool, error) {
		return vf.sameSchema(ctx, p.name, source, target)
	}
	run.Progress = func(entries int64, reached *verification.Checkpoint) {
		done.Add(entries)
		vf.checkpoints.note(p.name, reached)
	}
	c.Result, err = vf.run(ctx, p.name, &run, from.compacted())
	if err != nil {
		return err
	}
	if !run.Through.Before(from.internal.Last) {
		c.last = from.internal.Last
	}
	return vf.assess(ctx, p.name, c)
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
func (vf *verifier) run(
	ctx context.Context, name naming.TopicName, c *verification.Comparison, compacted bool,
) (none verification.Result, _ error) {
	source, err := vf.pulsar.openLog(ctx, name, c.From.Source, false)
	if err != nil {
		return none, err
	}
	defer source.Close(ctx)
	c.SourceLog, c.TargetLog = source, emptyLog{}
	if compacted {
		view, err := vf.pulsar.openLog(ctx, name, c.From.Source, true)
		if err != nil {
			return none, err
		}
		defer view.Close(ctx)
		c.SourceLog = verification.WithCompacted(source, view)
	}
	target, err := vf.geminga.openLog(ctx, name, c.From.Target, false)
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

// assess asks for what decides how much the problems matter.
func (vf *verifier) assess(ctx context.Context, name naming.TopicName, c *compared) error {
	if slices.ContainsFunc(c.Problems, func(p verification.Problem) bool { return p.Kind == verification.Missing }) {
		open, err := vf.geminga.transactionsIn(ctx, name)
		if err != nil {
			return err
		}
		c.heldBack = open > 0
	}
	if slices.ContainsFunc(c.Problems, func(p verification.Problem) bool { return p.Acknowledged }) {
		p := policyOf(retentionField)
		inForce, err := vf.pulsar.policyInForce(ctx, p, name.Partitioned(), p.byDefault(vf.pulsar.settings))
		c.retained = decoded[retention](inForce).keepsAnything()
		return err
	}
	return nil
}
