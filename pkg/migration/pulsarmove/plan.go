package pulsarmove

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/migration"
)

// Plan is what a copy would bring over, and what it would not.
type Plan struct {
	Pulsar  string `json:"pulsar"` // the clusters' names
	Geminga string `json:"geminga"`
	Version string `json:"pulsarVersion"`
	// ToGeminga and ToPulsar are the addresses that the replicators connect to.
	ToGeminga  string             `json:"toGeminga"`
	ToPulsar   string             `json:"toPulsar"`
	Namespaces []NamespacePlan    `json:"namespaces"`
	Findings   migration.Findings `json:"findings"`
	Functions  []FunctionPlan     `json:"functions,omitempty"`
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

// planner works out what a copy would do. It changes nothing.
type planner struct {
	*env
	linker   *linker
	surveyor *surveyor
}

func (pl *planner) plan(ctx context.Context) (s *survey, plan Plan, err error) {
	// A namespace that is finished has its clients on Geminga, so it is copied again only by name.
	wanted := func(name string, s state) bool { return s != finished || slices.Contains(pl.opts.Only, name) }
	if s, err = pl.surveyor.survey(ctx, selection{wanted: wanted, lenient: true}); err != nil {
		return nil, plan, err
	}
	if err := pl.surveyor.readDetails(ctx, topicsOf(s.namespaces...)); err != nil {
		return nil, plan, err
	}
	if err := pl.surveyor.findTransactions(ctx, partitionsOf(s.namespaces...)); err != nil {
		return nil, plan, err
	}
	plan = Plan{
		Pulsar: pl.pulsar.name, Geminga: pl.geminga.name, Namespaces: []NamespacePlan{}, Findings: append(migration.Findings{},
			s.findings...),
	}
	if err := pl.planLink(ctx, &plan); err != nil {
		return nil, plan, err
	}
	c := pl.checker(&plan.Findings)
	c.checkSettings()
	for _, ns := range s.namespaces {
		values := pl.values(ns)
		plan.Namespaces = append(plan.Namespaces, countNamespace(ns, values))
		c.checkConflicts(ns)
		c.checkNamespace(ns, values)
		if err := cmp.Or(pl.findScalableTopics(ctx, ns, &plan.Findings), pl.findFunctions(ctx, ns, &plan)); err != nil {
			return nil, plan, err
		}
	}
	return s, plan, nil
}

func (en *env) checker(found *migration.Findings) checker {
	return checker{en.names(), en.pulsar.settings, en.geminga.settings, found}
}

func countNamespace(ns *namespace, values []value) NamespacePlan {
	n := NamespacePlan{Name: ns.String(), Topics: len(ns.topics), Permissions: len(ns.Auth.Roles) + len(ns.Auth.Subscriptions)}
	copied := func(v value) bool { return v.own != unset && v.lacks == "" }
	n.Policies = len(filter(values, copied))
	for _, t := range ns.topics {
		n.Policies += len(filter(t.values, copied))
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
func (pl *planner) planLink(ctx context.Context, plan *Plan) (err error) {
	plan.Version, err = pl.pulsar.version(ctx)
	if err != nil {
		return err
	}
	dynamic, err := pl.pulsar.dynamicSettingNames(ctx)
	if err != nil {
		return err
	}
	pl.checker(&plan.Findings).checkClusters(plan.Version, dynamic)
	if pl.pulsar.name == pl.geminga.name {
		return nil
	}
	plan.ToGeminga, err = pl.planRegistration(ctx, pl.pulsar, "--link-to-geminga", &plan.Findings)
	if err != nil {
		return err
	}
	plan.ToPulsar, err = pl.planRegistration(ctx, pl.geminga, "--link-to-pulsar", &plan.Findings)
	return err
}

func (pl *planner) planRegistration(ctx context.Context, c *cluster, flag string, found *migration.Findings) (address string, _ error) {
	r, err := pl.linker.registrationOn(ctx, c)
	switch to := pl.other(c); {
	case err != nil:
		return "", err
	case r.exists && !r.ours:
		found.Add(migration.Note, fmt.Sprintf("%s knows a cluster %q already. That record is used as it is, and stays.", c.side, to.name))
	case r.address() == "":
		const text = "Say with %s at which addresses, and with which credentials, %s's brokers reach %s."
		found.Add(migration.Blocker, fmt.Sprintf(text, flag, c.side, to.side))
	}
	return r.address(), nil
}

// findScalableTopics names what no replicator can copy.
func (pl *planner) findScalableTopics(ctx context.Context, ns *namespace, found *migration.Findings) error {
	names, err := pl.pulsar.running(ctx, scalableTopics, ns.name)
	for _, name := range names {
		if !strings.Contains(name, "/") {
			name = ns.String() + "/" + name
		}
		found.Add(migration.Gap, "Scalable topics cannot be replicated, so they are not copied.", name)
	}
	return err
}
