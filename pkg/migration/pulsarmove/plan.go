package pulsarmove

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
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
	Functions  []FunctionPlan  `json:"functions,omitempty"`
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

// Plan only reads.
func (j *Job) Plan(ctx context.Context) (Plan, error) {
	_, plan, err := j.plan(ctx)
	return plan, err
}

func (j *Job) plan(ctx context.Context) (s *survey, plan Plan, err error) {
	// A namespace that is finished has its clients on Geminga, so it is copied again only by name.
	wanted := func(name string, s state) bool { return s != finished || slices.Contains(j.opts.Only, name) }
	if s, err = j.survey(ctx, selection{wanted: wanted, lenient: true}); err != nil {
		return nil, plan, err
	}
	if err := j.readDetails(ctx, topicsOf(s.namespaces...)); err != nil {
		return nil, plan, err
	}
	if err := j.findTransactions(ctx, partitionsOf(s.namespaces...)); err != nil {
		return nil, plan, err
	}
	plan = Plan{
		Pulsar: j.pulsar.name, Geminga: j.geminga.name, Namespaces: []NamespacePlan{}, Findings: append(Findings{}, s.findings...),
	}
	if err := j.planLink(ctx, &plan); err != nil {
		return nil, plan, err
	}
	c := j.checker(&plan.Findings)
	c.checkSettings()
	for _, ns := range s.namespaces {
		values := j.values(ns)
		plan.Namespaces = append(plan.Namespaces, countNamespace(ns, values))
		c.checkConflicts(ns)
		c.checkNamespace(ns, values)
		if err := cmp.Or(j.findScalableTopics(ctx, ns, &plan.Findings), j.findFunctions(ctx, ns, &plan)); err != nil {
			return nil, plan, err
		}
	}
	return s, plan, nil
}

func (j *Job) checker(found *Findings) checker {
	return checker{j.names(), j.pulsar.settings, j.geminga.settings, found}
}

func countNamespace(ns *namespace, values []value) NamespacePlan {
	n := NamespacePlan{Name: ns.String(), Topics: len(ns.topics), Permissions: len(ns.Auth.Roles) + len(ns.Auth.Subscriptions)}
	copied := func(v value) bool { return v.own != unset && v.lacks == "" }
	n.Policies = len(those(values, copied))
	for _, t := range ns.topics {
		n.Policies += len(those(t.values, copied))
		n.Partitions += len(t.parts)
		n.Subscriptions += len(t.subscriptions())
		n.Schemas += len(t.schemas)
		n.Permissions += len(t.roles)
		for _, p := range t.parts {
			n.Entries += p.from.internal.Entries
			n.Bytes += p.from.internal.Bytes
		}
	}
	return n
}

// planLink finds whether the two clusters can replicate to each other, and at which addresses.
func (j *Job) planLink(ctx context.Context, plan *Plan) (err error) {
	plan.Version, err = j.pulsar.version(ctx)
	if err != nil {
		return err
	}
	dynamic, err := j.pulsar.dynamicSettingNames(ctx)
	if err != nil {
		return err
	}
	j.checker(&plan.Findings).checkClusters(plan.Version, dynamic)
	if j.pulsar.name == j.geminga.name {
		return nil
	}
	plan.ToGeminga, err = j.planRegistration(ctx, j.pulsar, "--link-to-geminga", &plan.Findings)
	if err != nil {
		return err
	}
	plan.ToPulsar, err = j.planRegistration(ctx, j.geminga, "--link-to-pulsar", &plan.Findings)
	return err
}

func (j *Job) planRegistration(ctx context.Context, c *cluster, flag string, found *Findings) (address string, _ error) {
	r, err := j.registrationOn(ctx, c)
	switch to := j.other(c); {
	case err != nil:
		return "", err
	case r.exists && !r.ours:
		found.Add(Note, fmt.Sprintf("%s knows a cluster %q already. That record is used as it is, and stays.", c.side, to.name))
	case r.address() == "":
		const text = "Say with %s at which addresses, and with which credentials, %s's brokers reach %s."
		found.Add(Blocker, fmt.Sprintf(text, flag, c.side, to.side))
	}
	return r.address(), nil
}

// findScalableTopics names what no replicator can copy.
func (j *Job) findScalableTopics(ctx context.Context, ns *namespace, found *Findings) error {
	names, err := j.pulsar.running(ctx, scalableTopics, ns.name)
	for _, name := range names {
		if !strings.Contains(name, "/") {
			name = ns.String() + "/" + name
		}
		found.Add(Gap, "Scalable topics cannot be replicated, so they are not copied.", name)
	}
	return err
}
