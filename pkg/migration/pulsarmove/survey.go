package pulsarmove

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
)

// selection says which of the chosen namespaces a survey reads.
type selection struct {
	wanted  func(name string, s state) bool
	lenient bool // see namespace.lenient
	// onlyGeminga leaves Pulsar's side of the partitions unread, which takes most of a survey's time.
	onlyGeminga bool
}

func inState(wanted func(state) bool) selection {
	return selection{wanted: func(_ string, s state) bool { return wanted(s) }}
}

// surveyor reads the state of both clusters. It changes nothing.
type surveyor struct {
	*env
	events *policyEventReader
}

func (sv *surveyor) survey(ctx context.Context, which selection) (*survey, error) {
	if err := sv.journal.load(ctx); err != nil {
		return nil, err
	}
	names, err := sv.chosen(ctx)
	if err != nil {
		return nil, err
	}
	s := &survey{}
	for _, text := range names {
		state := sv.journal.state(text)
		if name, err := naming.ParseNamespaceName(text); err != nil || name.Cluster != "" {
			s.findings.Add(migration.Note, "A namespace with a cluster in its name is left out.", text)
		} else if which.wanted(text, state) {
			s.namespaces = append(s.namespaces, &namespace{name: name, state: state, lenient: which.lenient})
		}
	}
	if err := each(ctx, sv.activity, "Reading namespaces", s.namespaces, sv.readNamespace); err != nil {
		return nil, err
	}
	s.namespaces = slices.DeleteFunc(s.namespaces, func(ns *namespace) bool {
		elsewhere := !slices.Contains(ns.Clusters, sv.pulsar.name)
		if elsewhere {
			s.findings.Add(migration.Note, "A namespace whose replication clusters lack "+sv.pulsar.name+" is left out.", ns.String())
		}
		return elsewhere
	})
	if err := eachTopic(ctx, sv.activity, "Reading topics", topicsOf(s.namespaces...), sv.readPartitions); err != nil {
		return nil, err
	}
	for _, ns := range s.namespaces {
		ns.topics = slices.DeleteFunc(ns.topics, func(t *topic) bool { return t.Partitions == absent })
	}
	if which.onlyGeminga {
		return s, each(ctx, sv.activity, "Reading partitions", partitionsOf(s.namespaces...), sv.refreshGeminga)
	}
	return s, sv.refresh(ctx, partitionsOf(s.namespaces...))
}

// tolerates reports an error that a broker has with one topic, and after which the others can still be read.
func (ns *namespace) tolerates(err error) bool {
	status := adminclient.StatusOf(err)
	return ns.lenient && (status == http.StatusInternalServerError || status == http.StatusPreconditionFailed)
}

// eachTopic is each for reading topics. A lenient namespace notes a topic that cannot be read, and goes on.
func eachTopic(ctx context.Context, activity *migration.Activity, what string, topics []*topic, read func(context.Context, *topic) error) error {
	return each(ctx, activity, what, topics, func(ctx context.Context, t *topic) error {
		err := read(ctx, t)
		if t.namespace.tolerates(err) {
			t.unreadable = err
			return nil
		}
		return err
	})
}

// chosen lists the namespaces that Options.Only names. Those in which Pulsar keeps its own state are never moved.
func (sv *surveyor) chosen(ctx context.Context) (names []string, _ error) {
	tenants, err := sv.pulsar.Tenants(ctx)
	if err != nil {
		return nil, sv.pulsar.failed("tenants", err)
	}
	for _, tenant := range tenants {
		below := func(only string) bool { return strings.HasPrefix(only, tenant+"/") }
		if !covers(sv.opts.Only, tenant) && !slices.ContainsFunc(sv.opts.Only, below) {
			continue
		}
		all, err := sv.pulsar.Namespaces(ctx, tenant)
		if err != nil {
			return nil, sv.pulsar.failed("tenant "+tenant, err)
		}
		names = append(names, filter(all, func(name string) bool {
			return covers(sv.opts.Only, name) && !slices.Contains([]string{"pulsar/system", "public/functions", JournalNamespace}, name)
		})...)
	}
	for _, only := range sv.opts.Only {
		if !slices.Contains(tenants, only) && !slices.Contains(names, only) && sv.journal.state(only) == notCopied {
			return nil, fmt.Errorf("%w: %s", ErrNoSuch, only)
		}
	}
	slices.Sort(names)
	return names, nil
}

// covers reports whether a tenant or a namespace is among those that are moved.
func covers(only []string, name string) bool {
	tenant, _, _ := strings.Cut(name, "/")
	return len(only) == 0 || slices.Contains(only, name) || slices.Contains(only, tenant)
}

func (sv *surveyor) readNamespace(ctx context.Context, ns *namespace) (err error) {
	ns.fields, ns.namespacePolicies, err = sv.pulsar.namespacePolicies(ctx, ns.name)
	if err != nil || !slices.Contains(ns.Clusters, sv.pulsar.name) {
		return err
	}
	names, err := sv.pulsar.Topics(ctx, ns.name)
	if err != nil {
		return sv.pulsar.failed(ns, err)
	}
	onTarget, err := sv.geminga.Topics(ctx, ns.name)
	if err := unless(http.StatusNotFound, err); err != nil {
		return sv.geminga.failed(ns, err)
	}
	ns.inGeminga = slices.DeleteFunc(onTarget, isSystemTopic)
	exists := map[naming.TopicName]bool{}
	for _, name := range ns.inGeminga {
		exists[name] = true
	}
	for _, name := range slices.DeleteFunc(names, isSystemTopic) {
		t := &topic{Topic: adminclient.Topic{Name: name}, namespace: ns, inGeminga: absent}
		if exists[name] {
			t.inGeminga = 0
		}
		ns.topics = append(ns.topics, t)
	}
	return nil
}

func (sv *surveyor) readPartitions(ctx context.Context, t *topic) (err error) {
	// Geminga first: partitions that are added meanwhile come to it from Pulsar, and would seem to be too many.
	if t.inGeminga != absent {
		t.inGeminga, err = sv.geminga.partitions(ctx, t.Name)
		if err != nil {
			return err
		}
	}
	t.Partitions, err = sv.pulsar.partitions(ctx, t.Name)
	if err != nil || t.Partitions == absent {
		return err
	}
	for _, name := range t.Parts() {
		t.parts = append(t.parts, &partition{name: name, topic: t})
	}
	return nil
}

// refresh reads both sides of partitions.
func (sv *surveyor) refresh(ctx context.Context, parts []*partition) error {
	return each(ctx, sv.activity, "Reading partitions", parts, func(ctx context.Context, p *partition) error {
		err := sv.refreshBoth(ctx, p)
		if p.topic.namespace.tolerates(err) {
			p.unreadable = err
			return nil
		}
		return err
	})
}

// refreshBoth reads Pulsar first, so Geminga's view has all that Pulsar's counts as sent.
func (sv *surveyor) refreshBoth(ctx context.Context, p *partition) error {
	now, err := sv.pulsar.readView(ctx, p.name, sv.geminga)
	if err != nil {
		return err
	}
	p.setSource(now)
	return sv.refreshGeminga(ctx, p)
}

func (sv *surveyor) refreshGeminga(ctx context.Context, p *partition) (err error) {
	if p.mayBeOnGeminga() {
		p.to, err = sv.geminga.readView(ctx, p.name, sv.pulsar)
	}
	return err
}

// awaitAll polls partitions until pending gives no reason for any. If it waits for a replicator, it also gives its flow.
func (sv *surveyor) awaitAll(ctx context.Context, parts []*partition, pending func(*partition) (reason string, _ *flow)) error {
	return sv.await(ctx, func() (delays []delay, _ error) {
		if err := sv.refresh(ctx, parts); err != nil {
			return nil, err
		}
		var left []*partition
		for _, p := range parts {
			if reason, flow := pending(p); reason != "" {
				left = append(left, p)
				delays = append(delays, delay{Subject: p.name.String(), Reason: reason, Flow: flow})
			}
		}
		parts = left
		return delays, nil
	})
}
