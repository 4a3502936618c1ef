package migration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/messaging/adminclient"
)

// Plan is what a copy would bring over, and what it would not.
type Plan struct {
	Pulsar  string `json:"pulsar"` // the clusters' names
	Geminga string `json:"geminga"`
	Version string `json:"pulsarVersion"`
	// ToGeminga and ToPulsar are the addresses that the replicators connect to.
	ToGeminga  string          `json:"toGeminga"`
	ToPulsar   string          `json:"toPulsar"`
	Namespaces []NamespacePlan `json:"namespaces"`
	Findings   Findings        `json:"findings"`
}

// NamespacePlan counts what a namespace has.
type NamespacePlan struct {
	Name          string `json:"name"`
	Topics        int    `json:"topics"`
	Partitions    int    `json:"partitions"` // a topic without any counts as one
	Subscriptions int    `json:"subscriptions"`
	Schemas       int    `json:"schemaVersions"`
	Policies      int    `json:"policies"`
	Permissions   int    `json:"permissions"`
	Entries       int64  `json:"entries"`
	Bytes         int64  `json:"bytes"`
}

// Plan sends only GET requests.
func (j *Job) Plan(ctx context.Context) (Plan, error) {
	_, plan, err := j.plan(ctx)
	return plan, err
}

func (j *Job) plan(ctx context.Context) (s *survey, plan Plan, err error) {
	// A namespace that is finished has its clients on Geminga, so it is copied again only by name.
	s, err = j.survey(ctx, func(name, state string) bool { return state != stateFinished || slices.Contains(j.opts.Only, name) })
	if err == nil {
		err = j.readDetails(ctx, topicsOf(s.namespaces...))
	}
	if err != nil {
		return nil, plan, err
	}
	plan = Plan{Pulsar: j.pulsar.name, Geminga: j.geminga.name, Namespaces: []NamespacePlan{}, Findings: append(Findings{}, s.findings...)}
	if err := j.checkClusters(ctx, &plan); err != nil {
		return nil, plan, err
	}
	j.checkSettings(&plan.Findings)
	for _, ns := range s.namespaces {
		plan.Namespaces = append(plan.Namespaces, j.count(ns))
		j.checkConflicts(ns, &plan.Findings)
		j.checkNamespace(ns, &plan.Findings)
		if err := j.checkServices(ctx, ns, &plan.Findings); err != nil {
			return nil, plan, err
		}
	}
	return s, plan, nil
}

func (j *Job) count(ns *namespace) NamespacePlan {
	n := NamespacePlan{Name: ns.String(), Topics: len(ns.topics), Permissions: len(ns.Auth.Roles) + len(ns.Auth.Subscriptions)}
	values := j.values(ns)
	for _, t := range ns.topics {
		values = append(values, t.values...)
		n.Partitions += len(t.parts)
		n.Subscriptions += len(t.subscriptions())
		n.Schemas += len(t.schemas)
		n.Permissions += len(t.roles)
		for _, p := range t.parts {
			n.Entries += p.from.internal.Entries
			n.Bytes += p.from.internal.Bytes
		}
	}
	n.Policies = len(slices.DeleteFunc(values, func(v value) bool { return v.json == "" || v.lacks != "" }))
	return n
}

func (j *Job) checkClusters(ctx context.Context, plan *Plan) error {
	found := &plan.Findings
	var dynamic []string
	if err := j.pulsar.get(ctx, root+"/brokers/version", &plan.Version); err != nil {
		return err
	}
	if err := j.pulsar.get(ctx, root+"/brokers/configuration", &dynamic); err != nil {
		return err
	}
	if plan.Version = strings.Trim(plan.Version, "\"\n"); !sendsPositions(plan.Version) || !slices.Contains(dynamic, startAt) {
		found.add(Blocker, "This Pulsar cannot send its backlog with the position of each entry. Upgrade it to 4.0.4 or later.")
	}
	for _, c := range []*cluster{j.pulsar, j.geminga} {
		if strings.Contains(c.name, ".") {
			found.add(Blocker, "A replicator cannot tell a cluster whose name has a dot.", c.name)
		}
	}
	if j.pulsar.name == j.geminga.name {
		found.add(Blocker, fmt.Sprintf("Both clusters are named %q. Give Geminga's brokers another clusterName.", j.pulsar.name))
		return nil
	}
	for _, side := range []struct {
		*cluster
		address *string
		flag    string
	}{{j.pulsar, &plan.ToGeminga, "--link-to-geminga"}, {j.geminga, &plan.ToPulsar, "--link-to-pulsar"}} {
		r, err := j.registrationOn(ctx, side.cluster)
		if err != nil {
			return err
		}
		to := j.other(side.cluster)
		_, ours := j.journal.find(record{Kind: kindCluster, On: side.title})
		if *side.address = r.address(); r.exists && !ours {
			found.add(Note, fmt.Sprintf("%s knows a cluster %q already. That record is used as it is, and stays.", side.title, to.name))
		} else if *side.address == "" {
			found.add(Blocker, fmt.Sprintf("Say with %s at which addresses, and with which credentials, %s's brokers reach %s.", side.flag, side.title, to.title))
		}
	}
	return nil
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

func (j *Job) checkSettings(found *Findings) {
	from, to := j.pulsar.settings, j.geminga.settings
	for _, name := range []string{"authenticationEnabled", "authorizationEnabled", "transactionCoordinatorEnabled", "acknowledgmentAtBatchIndexLevelEnabled"} {
		if from.on(name) && !to.on(name) {
			found.add(Note, "A setting is on in Pulsar, and not in Geminga.", name)
		}
	}
	for _, name := range []string{"entryFilterNames", "brokerInterceptors", "messagingProtocols", "additionalServlets", "managedLedgerOffloadDriver"} {
		if value := strings.Trim(from.text(name), "[]"); value != "" {
			found.add(Note, "Geminga runs no plugins of Pulsar's.", name+"="+value)
		}
	}
	if size := from.number("maxMessageSize"); size > to.number("maxMessageSize") {
		found.add(Note, fmt.Sprintf("Pulsar takes larger messages than Geminga, and one of them would stop its topic's copy. Set maxMessageSize=%d.", size))
	}
}

// checkConflicts finds the blockers of a namespace.
func (j *Job) checkConflicts(ns *namespace, found *Findings) {
	const linked = "Pulsar replicates to Geminga already, so what it had stored before would not be sent. Take Geminga out of the replication clusters, " +
		"and delete what it has got."
	if !underWay(ns.state) && slices.Contains(ns.Clusters, j.geminga.name) {
		found.add(Blocker, linked, ns.String())
	}
	for _, t := range ns.topics {
		if !underWay(ns.state) && slices.Contains(t.clusters, j.geminga.name) {
			found.add(Blocker, linked, t.Name.String())
		}
		if len(t.clusters) > 0 && !slices.Contains(t.clusters, j.pulsar.name) {
			found.add(Blocker, "A topic's replication clusters lack "+j.pulsar.name+", so Pulsar may delete it at any time. Add that name.", t.Name.String())
		}
		if t.inGeminga > t.Partitions || t.inGeminga == 0 && t.Partitions > 0 {
			found.add(Blocker, "Geminga has a topic of the same name with other partitions. Delete it there.", t.Name.String())
		}
		checkEarlierCopy(t, found)
	}
}

// checkEarlierCopy finds a copy that would keep the keys that have been deleted since: a compacted view does not tell of those.
func checkEarlierCopy(t *topic, found *Findings) {
	if t.namespace.state == stateCancelled && slices.ContainsFunc(t.parts, func(p *partition) bool { return p.from.compacted() && p.to.internal.Entries > 0 }) {
		found.add(Blocker, "Geminga has a compacted topic from a cancelled move, and would keep the keys that were deleted since. Delete it there.", t.Name.String())
	}
}

func (j *Job) checkNamespace(ns *namespace, found *Findings) {
	if ns.state == "" && len(ns.inGeminga) > 0 {
		found.add(Note, "Geminga has topics in this namespace already. They get Pulsar's policies, and their new messages go to Pulsar too.", ns.String())
	}
	for _, field := range slices.Sorted(maps.Keys(ns.fields)) {
		known := slices.ContainsFunc(policyTable, func(p policy) bool { return p.field == field }) || slices.Contains([]string{"auth_policies",
			"replication_clusters", "allowed_clusters", "bundles", "properties", "is_allow_auto_update_schema_with_replicator"}, field)
		if value := compact(string(ns.fields[field])); !known && !slices.Contains([]string{"", "false", "0", "-1"}, value) {
			found.add(Note, "The policy "+field+" has no effect in Geminga, and is not copied.", ns.String())
		}
	}
	j.checkValues(ns.String(), j.values(ns), found)
	for _, t := range ns.topics {
		j.checkValues(t.Name.String(), t.values, found)
		for _, p := range t.parts {
			j.checkGaps(p, found)
			checkPartition(p, found)
		}
	}
}

func (j *Job) checkValues(subject string, values []value, found *Findings) {
	for _, v := range values {
		switch {
		case v.lacks != "" && v.json != "":
			found.add(Note, "The policy "+v.name()+" is not copied: "+v.lacks+".", subject)
		case v.limit != nil && v.limit(v.inForce) > 0:
			found.add(Note, "The policy "+v.name()+" is off on both sides until the move ends, so backlogs can grow.", subject)
		}
		if v.json == "" && j.forGeminga(v) != "" {
			found.add(Note, "The brokers' defaults differ, so Pulsar's becomes the namespace's policy "+v.name()+".", subject)
		}
	}
}

// checkGaps finds what Pulsar's replicators do not send.
func (j *Job) checkGaps(p *partition, found *Findings) {
	t := p.topic
	others := slices.Concat(t.clusters, slices.Sorted(maps.Keys(p.from.Replication)))
	if t.namespace.state == "" && len(t.clusters) == 0 {
		others = append(others, t.namespace.Clusters...)
	}
	for _, other := range others {
		if _, direct := p.to.Replication[other]; other != j.pulsar.name && other != j.geminga.name && !direct {
			found.add(Gap, "The cluster "+other+" stays in the list, and Pulsar does not pass its messages on. Make it replicate to Geminga too.", t.Name.String())
		}
	}
}

func checkPartition(p *partition, found *Findings) {
	subject := p.topic.Name.String()
	if slices.ContainsFunc(p.from.internal.Ledgers, func(l adminclient.Ledger) bool { return l.Offloaded }) {
		found.add(Note, "Offloaded ledgers are read back by Pulsar, and need room on Geminga's bookies: "+noOffload+".", subject)
	}
	if p.from.compacted() {
		found.add(Note, "The keys that only compaction has kept pass through this command, which must reach the brokers of both clusters.", subject)
	}
	if p.from.internal.State == "Terminated" {
		found.add(Note, "A terminated topic takes messages again on Geminga. Terminate it there after the move.", subject)
	}
	if len(p.from.Subscriptions) > len(p.from.durable()) && p.name.IsPersistent() {
		found.add(Note, "Message ids differ on Geminga, so a reader that has stored one must seek by time.", subject)
	}
}

// checkServices asks for what runs inside Pulsar. A refusal means that this Pulsar has no such service.
func (j *Job) checkServices(ctx context.Context, ns *namespace, found *Findings) error {
	const connectors = "Geminga runs no connectors. Run them as programs of their own."
	for _, service := range []struct {
		path  string
		level Level
		text  string
	}{
		{"/admin/v3/functions/", Note, "Geminga runs no functions. Run them as programs of their own."},
		{"/admin/v3/sources/", Note, connectors},
		{"/admin/v3/sinks/", Note, connectors},
		{root + "/scalable/", Gap, "Geminga has no scalable topics. They are not copied."},
	} {
		var names []string
		if err := j.pulsar.get(ctx, service.path+strings.TrimPrefix(ns.path(), root+"/namespaces/"), &names); err != nil && adminclient.StatusOf(err) == 0 {
			return err
		}
		for _, name := range names {
			if !strings.Contains(name, "/") {
				name = ns.String() + "/" + name
			}
			found.add(service.level, service.text, name)
		}
	}
	return nil
}
