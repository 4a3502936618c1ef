package pulsarmove

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration"
	"geminga/pkg/migration/verification"
)

// Status is how far a move has got.
type Status struct {
	Pulsar     string             `json:"pulsar"` // the clusters' names
	Geminga    string             `json:"geminga"`
	Namespaces []Progress         `json:"namespaces"`
	Total      Progress           `json:"total"`
	Findings   migration.Findings `json:"findings"`

	delays []delay // all that has not arrived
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
	// Gaps says that Pulsar may hold messages that consumers on Geminga do not get.
	Gaps bool `json:"gaps"`
	// Returns says that what is published on Geminga goes to Pulsar too.
	Returns bool `json:"returns"`

	SwitchConsumers bool `json:"safeToSwitchConsumers"`
	SwitchProducers bool `json:"safeToSwitchProducers"`
	// Finish says that Job.Finish can begin. Only its comparison shows whether Pulsar can be switched off.
	Finish bool `json:"safeToFinish"`
}

// Clients are those that are connected.
type Clients struct {
	Producers int `json:"producers"`
	Consumers int `json:"consumers"`
}

func (c *Clients) add(o Clients) {
	c.Producers += o.Producers
	c.Consumers += o.Consumers
}

func (p *Progress) add(o Progress) {
	p.Entries += o.Entries
	p.ToSend += o.ToSend
	p.ToReturn += o.ToReturn
	p.Again += o.Again
	p.OnPulsar.add(o.OnPulsar)
	p.OnGeminga.add(o.OnGeminga)
	p.Arrived, p.Gaps, p.Returns = p.Arrived && o.Arrived, p.Gaps || o.Gaps, p.Returns && o.Returns
}

func (p *Progress) judge(acceptGaps bool) {
	p.SwitchConsumers = p.Arrived && (acceptGaps || !p.Gaps)
	p.SwitchProducers = p.SwitchConsumers && (p.Returns || p.OnPulsar.Consumers == 0)
	p.Finish = p.SwitchConsumers && p.OnPulsar == Clients{}
}

// statusOf judges a survey.
func statusOf(s *survey, names clusterNames, acceptGaps bool) Status {
	status := Status{Pulsar: names.pulsar, Geminga: names.geminga, Findings: append(migration.Findings{}, s.findings...)}
	status.Total = Progress{Arrived: true, Returns: true}
	for _, ns := range s.namespaces {
		progress := Progress{Name: ns.String(), State: string(ns.state), Arrived: ns.state == linked, Returns: true}
		var found migration.Findings
		if ns.state == notCopied || ns.state == cancelled {
			progress.State = "not copied"
		}
		if ns.state != linked {
			found.Add(migration.Waiting, notLinked(ns.state), ns.String())
			status.delays = append(status.delays, delay{Subject: ns.String(), Reason: notLinked(ns.state)})
		}
		for _, p := range partitionsOf(ns) {
			ofPartition := p.progress(names, &found)
			progress.add(ofPartition)
			if ns.state == linked && !ofPartition.Arrived {
				status.delays = append(status.delays, p.delay())
			}
		}
		progress.Gaps = len(found.Of(migration.Gap)) > 0
		progress.judge(acceptGaps)
		status.Total.add(progress)
		status.Namespaces = append(status.Namespaces, progress)
		for _, f := range found {
			status.Findings.Add(f.Level, f.Text, f.Subjects...)
		}
	}
	status.Total.judge(acceptGaps)
	return status
}

func notLinked(s state) string {
	if s == closing {
		return "A finish was interrupted. Run it again."
	}
	return "A namespace is not copied yet. Run copy."
}

// delay says what a partition that has not arrived waits for.
func (p *partition) delay() delay {
	d := delay{Subject: p.name.String(), Reason: cmp.Or(p.awaits(), heldBackOnGeminga)}
	if d.Reason == onTheirWay && len(p.heldBy) > 0 {
		d.Reason, d.Detail = OpenTransaction, strings.Join(p.heldBy, "; ")
	}
	if !p.caughtUp {
		d.Flow = p.from.flow()
	}
	return d
}

func (p *partition) progress(names clusterNames, found *migration.Findings) Progress {
	progress := Progress{
		Entries: p.from.internal.Entries, ToSend: p.from.replicator.Backlog, ToReturn: p.to.replicator.Backlog, Returns: true,
		OnPulsar: p.from.clients(), OnGeminga: p.to.clients(),
	}
	if !p.from.linked {
		progress.ToSend = progress.Entries
	}
	p.reportThirdClusters(names, found)
	if p.topic.namespace.state != linked {
		return progress
	}
	subject, persistent := p.topic.String(), p.name.IsPersistent()
	if p.to.exists && persistent && (!p.to.linked || p.to.replicator.stuck()) {
		progress.Returns = false
		found.Add(migration.Note, strings.TrimSpace("What is published on Geminga does not reach Pulsar. "+p.to.replicator.WhyIdle),
			subject)
	}
	if slices.ContainsFunc(p.to.Publishers, isReplicator) {
		found.Add(migration.Note, "Pulsar's replicator counts as an ordinary producer on Geminga, so messages may be stored twice. "+
			"Give the link a superuser's role, or one of replicatorRoles.", subject)
	}
	switch why := p.awaits(); {
	case why == onTheirWay && len(p.heldBy) > 0:
		p.reportTransactions(migration.Waiting, found)
	case why != "":
		found.Add(migration.Waiting, why, subject)
	default:
		progress.Arrived = p.compared == nil || !p.compared.heldBack
	}
	if p.from.linked && persistent {
		progress.Again = p.again()
	}
	p.reportKeys(found)
	p.reportComparison(found)
	return progress
}

func isReplicator(p publisherStats) bool {
	_, _, replicator := naming.ClustersOfProducer(p.Name)
	return replicator
}

const (
	onTheirWay        = "Entries are on their way."
	heldBackOnGeminga = "A transaction is open on Geminga, and the messages behind it cannot be compared until it ends."
)

// awaits says why a partition has not arrived, or is empty.
func (p *partition) awaits() string {
	anySubscription := func(is func(subscription string) bool) bool {
		return p.name.IsPersistent() && slices.ContainsFunc(p.from.durable(), is)
	}
	switch {
	case p.topic.stored() && p.topic.inGeminga != p.topic.Partitions:
		return "A topic is not on Geminga with the same partitions. Run copy."
	case anySubscription(func(name string) bool { return !p.to.Subscriptions[name].Durable }):
		return "A subscription is not on Geminga yet. Run copy."
	case p.to.replicator.Move != nil && anySubscription(func(name string) bool { return p.to.passed(name) == nil }):
		return "A client has created a subscription on Geminga, which lacks its position from Pulsar. Run copy."
	case p.caughtUp:
		return ""
	case !p.from.linked:
		return "Pulsar has no replicator to Geminga. Run copy; if that does not help, see Pulsar's log."
	case !p.from.replicator.Connected:
		return "Pulsar's replicator is not connected. If it stays so, the logs of Pulsar and Geminga say why."
	}
	return onTheirWay
}

// again returns the entries that consumers would get a second time.
func (p *partition) again() (entries int64) {
	for _, name := range p.from.durable() {
		if to := p.to.Subscriptions[name]; len(to.Consumers) == 0 {
			entries += max(0, to.Backlog+p.from.replicator.Backlog-p.from.Subscriptions[name].Backlog)
		}
	}
	return entries
}

// inDoubt reports that the counters do not fit a complete copy, so that only the logs can tell. They also count the marks of
// transactions, and Pulsar reads them at different moments.
func (p *partition) inDoubt() bool {
	if !p.name.IsPersistent() || !p.from.linked {
		return false
	}
	coming := p.from.replicator.Backlog
	if p.from.internal.Entries > p.to.internal.Entries+coming { // Geminga deletes nothing during a move
		return true
	}
	return slices.ContainsFunc(p.from.durable(), func(name string) bool {
		passed := p.to.passed(name)
		if passed == nil {
			return p.from.Subscriptions[name].Backlog > p.to.Subscriptions[name].Backlog+coming
		}
		return len(passed.Skipped) > 0 || p.from.internal.Cursors[name].Acknowledged.Before(passed.CarriedFrom)
	})
}

// reportThirdClusters finds those whose messages Pulsar's replicators do not pass on.
func (p *partition) reportThirdClusters(names clusterNames, found *migration.Findings) {
	t := p.topic
	others := slices.Concat(t.clusters, slices.Sorted(maps.Keys(p.from.Replication)))
	if t.namespace.state == notCopied && len(t.clusters) == 0 {
		others = append(others, t.namespace.Clusters...)
	}
	for _, other := range others {
		if _, direct := p.to.Replication[other]; other != names.pulsar && other != names.geminga && !direct {
			const text = "The cluster %s stays in the list, and Pulsar does not pass its messages on. Make it replicate to Geminga too."
			found.Add(migration.Gap, fmt.Sprintf(text, other), t.String())
		}
	}
}

// OpenTransaction is the text of the finding that names the transactions which hold a copy up.
const OpenTransaction = "A transaction is open on Pulsar, which sends nothing behind its first message until it ends. " +
	"Wait for that, or abort it with pulsar-admin transactions abort-transaction."

func (p *partition) reportTransactions(level migration.Level, found *migration.Findings) {
	for _, transaction := range p.heldBy {
		found.Add(level, OpenTransaction, p.name.String()+": "+transaction)
	}
}

func (p *partition) reportKeys(found *migration.Findings) {
	switch subject := p.topic.String(); {
	case errors.Is(p.lacksKeys, errLacksKeys):
		found.Add(migration.Gap, "Geminga lacks keys that only compaction has kept on Pulsar, and they cannot be put "+
			"before the newer messages. "+
			"Publish their values again; or cancel the move, delete the topic on Geminga, and copy again.", subject)
	case p.lacksKeys != nil:
		found.Add(migration.Gap, "It is not known whether Geminga has the keys that only compaction has kept: "+
			""+p.lacksKeys.Error()+".", subject)
	}
}

func (p *partition) reportComparison(found *migration.Findings) {
	c := p.compared
	switch {
	case c == nil:
		return
	case c.refused:
		found.Add(migration.Note, "A policy refuses a reader, so the two sides are not compared yet. Run verify.", p.topic.String())
	case c.err != nil:
		found.Add(migration.Gap, "The two sides cannot be compared: "+c.err.Error()+".", p.topic.String())
	case c.heldBack:
		found.Add(migration.Waiting, heldBackOnGeminga, p.topic.String())
		return
	}
	for _, problem := range c.Problems {
		level, text := explain(problem, c.retained)
		if problem.Kind == verification.Passed && p.to.replicator.Move == nil {
			text = "A subscription on Geminga is past messages that wait on Pulsar, and its broker has not noted why. " +
				"Upgrade all brokers, and run copy."
		}
		found.Add(level, text, describe(p.name, problem))
	}
}

// explain says how much a problem matters, and what to do. retained says that a retention policy keeps acknowledged messages on Pulsar.
func explain(p verification.Problem, retained bool) (migration.Level, string) {
	if p.Acknowledged && !retained {
		return migration.Note, "Pulsar does not send messages that are for other clusters or come from them. " +
			"All its subscriptions are done with these."
	}
	switch p.Kind {
	case verification.NotReplicated:
		return migration.Gap, "Geminga lacks messages that their producer has kept from replication. Let their consumers finish on Pulsar."
	case verification.FromElsewhere:
		return migration.Gap, "Geminga lacks messages that Pulsar has got from another cluster, and does not pass on. " +
			"Let their consumers finish on Pulsar."
	case verification.Changed:
		return migration.Gap, "Messages differ between Pulsar and Geminga."
	case verification.OtherSchema:
		return migration.Gap, "Messages have another schema on Geminga than on Pulsar."
	case verification.TooLarge:
		return migration.Gap, "Messages are larger than Geminga's maxMessageSize, so Java consumers there would discard them."
	case verification.Passed:
		return migration.Gap, "A subscription on Geminga is past messages that wait on Pulsar, and no consumer has acknowledged them. " +
			"Run copy. If that does not help, reset it on Geminga, or skip them on Pulsar too."
	}
	return migration.Gap, "Geminga lacks messages that Pulsar has."
}

// describe names the first entry of a problem.
func describe(partition naming.TopicName, p verification.Problem) string {
	subject, entries := partition.String(), "the entry"
	if p.Subscription != "" {
		subject += fmt.Sprintf(", subscription %q", p.Subscription)
	}
	if p.Entries > 1 {
		entries = fmt.Sprint(p.Entries, " entries from")
	}
	return fmt.Sprintf("%s: %s %s", subject, entries, p.First[0])
}
