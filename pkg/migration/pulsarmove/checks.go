package pulsarmove

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
)

// checker makes the findings of a plan.
type checker struct {
	names           clusterNames
	pulsar, geminga settings
	found           *migration.Findings
}

// checkClusters takes Pulsar's version, and the names of its dynamic settings.
func (c checker) checkClusters(version string, dynamic []string) {
	if !sendsPositions(version) || !slices.Contains(dynamic, startAt) {
		c.found.Add(migration.Blocker, "This Pulsar cannot send its backlog with the position of each entry. Upgrade it to 4.0.4 or later.")
	}
	for _, name := range []string{c.names.pulsar, c.names.geminga} {
		if strings.Contains(name, ".") {
			c.found.Add(migration.Blocker, "Replication does not work with a cluster whose name contains a dot.", name)
		}
	}
	if c.names.pulsar == c.names.geminga {
		c.found.Add(migration.Blocker, fmt.Sprintf("Both clusters are named %q. Give Geminga's brokers another clusterName.",
			c.names.pulsar))
	}
}

// sendsPositions is true of a version that it cannot read, as vendors have their own.
func sendsPositions(version string) bool {
	var v [3]int
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &v[0], &v[1], &v[2]); err != nil || v[0] < 2 {
		return true
	}
	from := func(least ...int) bool { return slices.Compare(v[:], least) >= 0 }
	return from(4, 0, 4) || from(3, 3, 6) && !from(4) || from(3, 0, 11) && !from(3, 1)
}

func (c checker) checkSettings() {
	for _, name := range []string{
		"authenticationEnabled", "authorizationEnabled", "transactionCoordinatorEnabled", "acknowledgmentAtBatchIndexLevelEnabled",
	} {
		if c.pulsar.on(name) && !c.geminga.on(name) {
			c.found.Add(migration.Note, "A setting is on in Pulsar, and not in Geminga.", name)
		}
	}
	for _, name := range []string{"entryFilterNames", "brokerInterceptors", "messagingProtocols", "additionalServlets"} {
		if value := strings.Trim(c.pulsar.text(name), "[]"); value != "" {
			c.found.Add(migration.Note, "Geminga does not run Pulsar's plugins.", name+"="+value)
		}
	}
	if driver := c.pulsar.text("managedLedgerOffloadDriver"); driver != "" {
		c.found.Add(migration.Note, "Geminga does not read Pulsar's offloaded objects. It offloads to the stores "+
			"that its own settings name.",
			"managedLedgerOffloadDriver="+driver)
	}
	const larger = "Pulsar takes larger messages than Geminga, and one of them would stop its topic's copy."
	switch from, to := c.pulsar.number("maxMessageSize"), c.geminga.number("maxMessageSize"); {
	case from > to && from > entryformat.LargestMaxMessageSize:
		c.found.Add(migration.Note, fmt.Sprintf("%s Geminga's maxMessageSize is %d, and cannot be as high as %d.", larger, to, from))
	case from > to:
		c.found.Add(migration.Note, fmt.Sprintf("%s Set maxMessageSize=%d.", larger, from))
	case from < to && from > 0:
		const smaller = "Geminga takes larger messages than Pulsar, and one of them would stop its topic's way back. " +
			"Set maxMessageSize=%d."
		c.found.Add(migration.Note, fmt.Sprintf(smaller, from))
	}
}

// checkConflicts finds the blockers of a namespace.
func (c checker) checkConflicts(ns *namespace) {
	const linked = "Pulsar replicates to Geminga already, so what it had stored before would not be sent. " +
		"Take Geminga out of the replication clusters, and delete what it has got."
	if !ns.state.underWay() && slices.Contains(ns.Clusters, c.names.geminga) {
		c.found.Add(migration.Blocker, linked, ns.String())
	}
	for _, t := range ns.topics {
		if t.unreadable != nil {
			c.found.Add(migration.Blocker, unreadableText, t.unreadable.Error())
			continue
		}
		if !ns.state.underWay() && slices.Contains(t.clusters, c.names.geminga) {
			c.found.Add(migration.Blocker, linked, t.String())
		}
		if len(t.clusters) > 0 && !slices.Contains(t.clusters, c.names.pulsar) {
			text := "A topic's replication clusters lack " + c.names.pulsar + ", so Pulsar may delete it at any time. Add that name."
			c.found.Add(migration.Blocker, text, t.String())
		}
		if t.inGeminga > t.Partitions || t.inGeminga == 0 && t.Partitions > 0 {
			c.found.Add(migration.Blocker, "Geminga has a topic of the same name with other partitions. Delete it there.", t.String())
		}
		for _, p := range t.parts {
			c.checkPartitionConflicts(p)
		}
	}
}

const (
	unreadableText = "A broker fails on a topic. Repair or delete it, or move the other namespaces first."
	keepsKeyless   = "topicCompactionRetainNullKey"
)

func (c checker) checkPartitionConflicts(p *partition) {
	if p.unreadable != nil {
		c.found.Add(migration.Blocker, unreadableText, p.unreadable.Error())
	}
	// A compacted view does not tell of the keys that have been deleted.
	if p.topic.namespace.state == cancelled && p.from.compacted() && p.to.internal.Entries > 0 {
		const text = "Geminga has a compacted topic from a cancelled move, and would keep the keys that were deleted since. " +
			"Delete it there."
		c.found.Add(migration.Blocker, text, p.topic.String())
	}
	if p.from.hasCompaction() && c.pulsar.on(keepsKeyless) && !c.geminga.on(keepsKeyless) {
		const text = "Pulsar's compaction keeps messages without a key, and Geminga's would remove them. Set " + keepsKeyless + "=true."
		c.found.Add(migration.Blocker, text, p.topic.String())
	}
	if p.to.terminated() && !p.caughtUp {
		c.found.Add(migration.Blocker, "Geminga has a terminated topic of the same name, which takes no messages. Delete it there.",
			p.topic.String())
	}
}

// checkNamespace finds its gaps and notes.
func (c checker) checkNamespace(ns *namespace, values []value) {
	if ns.state == notCopied && len(ns.inGeminga) > 0 {
		const text = "Geminga has topics in this namespace already. They get Pulsar's policies, " +
			"and their new messages go to Pulsar too."
		c.found.Add(migration.Note, text, ns.String())
	}
	copiedOtherwise := []string{
		"auth_policies", "replication_clusters", "allowed_clusters", "bundles", "properties",
		"is_allow_auto_update_schema_with_replicator",
	}
	for _, field := range slices.Sorted(maps.Keys(ns.fields)) {
		known := policyOf(field) != nil || slices.Contains(copiedOtherwise, field)
		if !known && !slices.Contains([]policyValue{unset, valueOf(false), valueOf(0), valueOf(-1)}, valueIn(ns.fields[field])) {
			c.found.Add(migration.Note, "The policy "+field+" has no effect in Geminga, and is not copied.", ns.String())
		}
	}
	c.checkValues(ns.String(), values)
	for _, t := range ns.topics {
		c.checkValues(t.String(), t.values)
		for _, p := range t.parts {
			p.reportThirdClusters(c.names, c.found)
			p.reportTransactions(migration.Note, c.found)
			c.checkPartition(p)
		}
	}
}

func (c checker) checkValues(subject string, values []value) {
	for _, v := range values {
		switch {
		case v.lacks != "" && v.own != unset:
			c.found.Add(migration.Note, "The policy "+v.name()+" is not copied: "+v.lacks+".", subject)
		case v.costsBacklog():
			c.found.Add(migration.Note, "The policy "+v.name()+" is off on both sides until the move ends, so backlogs can grow.", subject)
		}
		if v.own == unset && v.forGeminga(c.geminga) != unset {
			c.found.Add(migration.Note, "The brokers' defaults differ, so Pulsar's becomes the namespace's policy "+v.name()+".", subject)
		}
	}
}

func (c checker) checkPartition(p *partition) {
	subject := p.topic.String()
	if slices.ContainsFunc(p.from.internal.Ledgers, func(l adminclient.Ledger) bool { return l.Offloaded }) {
		c.found.Add(migration.Note, "Offloaded ledgers are read back by Pulsar, and need room on Geminga's bookies until "+
			"it offloads them itself.",
			subject)
	}
	if p.from.compacted() {
		const text = "The keys that only compaction has kept pass through this command, which must reach the brokers of both clusters."
		c.found.Add(migration.Note, text, subject)
	}
	if p.from.terminated() {
		c.found.Add(migration.Note, "A terminated topic takes messages again on Geminga. Terminate it there after the move.", subject)
	}
	if len(p.from.Subscriptions) > len(p.from.durable()) && p.name.IsPersistent() {
		c.found.Add(migration.Note, "Message ids differ on Geminga, so a reader that has stored one must seek by time.", subject)
	}
	if p.from.hasExclusiveProducers() {
		c.checkExclusive(p)
	}
}

func (c checker) checkExclusive(p *partition) {
	c.found.Add(migration.Note, "Exclusive access holds within one cluster. Stop such a producer on Pulsar before "+
		"you start it on Geminga: "+
		"while messages return, none gets exclusive access on Pulsar.", p.topic.String())
	if slices.ContainsFunc(p.from.durable(), func(name string) bool { return p.from.Subscriptions[name].Replicated }) {
		c.found.Add(migration.Note, "A replicated subscription keeps Geminga's replicator connected to Pulsar, "+
			"where an exclusive producer "+
			"then cannot start again. Switch the replication of the subscription off.", p.topic.String())
	}
}
