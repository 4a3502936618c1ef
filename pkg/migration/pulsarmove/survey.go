package pulsarmove

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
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

func (j *Job) survey(ctx context.Context, which selection) (*survey, error) {
	if err := j.journal.load(ctx); err != nil {
		return nil, err
	}
	names, err := j.chosen(ctx)
	if err != nil {
		return nil, err
	}
	s := &survey{}
	for _, text := range names {
		state := j.journal.state(text)
		if name, err := naming.ParseNamespaceName(text); err != nil || name.Cluster != "" {
			s.findings.Add(Note, "A namespace with a cluster in its name is left out.", text)
		} else if which.wanted(text, state) {
			s.namespaces = append(s.namespaces, &namespace{name: name, state: state, lenient: which.lenient})
		}
	}
	if err := each(ctx, j, "Reading namespaces", s.namespaces, j.readNamespace); err != nil {
		return nil, err
	}
	s.namespaces = slices.DeleteFunc(s.namespaces, func(ns *namespace) bool {
		elsewhere := !slices.Contains(ns.Clusters, j.pulsar.name)
		if elsewhere {
			s.findings.Add(Note, "A namespace whose replication clusters lack "+j.pulsar.name+" is left out.", ns.String())
		}
		return elsewhere
	})
	if err := eachTopic(ctx, j, "Reading topics", topicsOf(s.namespaces...), j.readPartitions); err != nil {
		return nil, err
	}
	for _, ns := range s.namespaces {
		ns.topics = slices.DeleteFunc(ns.topics, func(t *topic) bool { return t.Partitions == absent })
	}
	if which.onlyGeminga {
		return s, each(ctx, j, "Reading partitions", partitionsOf(s.namespaces...), j.lookAtGeminga)
	}
	return s, j.lookAt(ctx, partitionsOf(s.namespaces...))
}

// tolerates reports an error that a broker has with one topic, and after which the others can still be read.
func (ns *namespace) tolerates(err error) bool {
	status := adminclient.StatusOf(err)
	return ns.lenient && (status == http.StatusInternalServerError || status == http.StatusPreconditionFailed)
}

// eachTopic is each for reading.
func eachTopic(ctx context.Context, j *Job, what string, topics []*topic, read func(context.Context, *topic) error) error {
	return each(ctx, j, what, topics, func(ctx context.Context, t *topic) error {
		err := read(ctx, t)
		if t.namespace.tolerates(err) {
			t.unreadable = err
			return nil
		}
		return err
	})
}

// chosen lists the namespaces that Options.Only names. Those in which Pulsar keeps its own state are never moved.
func (j *Job) chosen(ctx context.Context) (names []string, _ error) {
	tenants, err := j.pulsar.Tenants(ctx)
	if err != nil {
		return nil, j.pulsar.failed("tenants", err)
	}
	for _, tenant := range tenants {
		below := func(only string) bool { return strings.HasPrefix(only, tenant+"/") }
		if !covers(j.opts.Only, tenant) && !slices.ContainsFunc(j.opts.Only, below) {
			continue
		}
		all, err := j.pulsar.Namespaces(ctx, tenant)
		if err != nil {
			return nil, j.pulsar.failed("tenant "+tenant, err)
		}
		names = append(names, those(all, func(name string) bool {
			return covers(j.opts.Only, name) && !slices.Contains([]string{"pulsar/system", "public/functions", JournalNamespace}, name)
		})...)
	}
	for _, only := range j.opts.Only {
		if !slices.Contains(tenants, only) && !slices.Contains(names, only) && j.journal.state(only) == notCopied {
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

func (j *Job) readNamespace(ctx context.Context, ns *namespace) (err error) {
	ns.fields, ns.namespacePolicies, err = j.pulsar.namespacePolicies(ctx, ns.name)
	if err != nil || !slices.Contains(ns.Clusters, j.pulsar.name) {
		return err
	}
	names, err := j.pulsar.Topics(ctx, ns.name)
	if err != nil {
		return j.pulsar.failed(ns, err)
	}
	there, err := j.geminga.Topics(ctx, ns.name)
	if err := unless(http.StatusNotFound, err); err != nil {
		return j.geminga.failed(ns, err)
	}
	ns.inGeminga = slices.DeleteFunc(there, isSystemTopic)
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

func (j *Job) readPartitions(ctx context.Context, t *topic) (err error) {
	// Geminga first: partitions that are added meanwhile come to it from Pulsar, and would seem to be too many.
	if t.inGeminga != absent {
		t.inGeminga, err = j.geminga.partitions(ctx, t.Name)
		if err != nil {
			return err
		}
	}
	t.Partitions, err = j.pulsar.partitions(ctx, t.Name)
	if err != nil || t.Partitions == absent {
		return err
	}
	for _, name := range t.Parts() {
		t.parts = append(t.parts, &partition{name: name, topic: t})
	}
	return nil
}

// lookAt reads both sides of partitions.
func (j *Job) lookAt(ctx context.Context, parts []*partition) error {
	return each(ctx, j, "Reading partitions", parts, func(ctx context.Context, p *partition) error {
		err := j.lookAtBoth(ctx, p)
		if p.topic.namespace.tolerates(err) {
			p.unreadable = err
			return nil
		}
		return err
	})
}

// lookAtBoth reads Pulsar first, so Geminga's view has all that Pulsar's counts as sent.
func (j *Job) lookAtBoth(ctx context.Context, p *partition) error {
	now, err := j.pulsar.look(ctx, p.name, j.geminga)
	if err != nil {
		return err
	}
	p.setSource(now)
	return j.lookAtGeminga(ctx, p)
}

func (j *Job) lookAtGeminga(ctx context.Context, p *partition) (err error) {
	if p.mayBeOnGeminga() {
		p.to, err = j.geminga.look(ctx, p.name, j.pulsar)
	}
	return err
}

// awaitAll looks at partitions until pending gives no reason for any. If it waits for a replicator, it also gives its flow.
func (j *Job) awaitAll(ctx context.Context, parts []*partition, pending func(*partition) (reason string, _ *flow)) error {
	return j.await(ctx, func() (delays []delay, _ error) {
		if err := j.lookAt(ctx, parts); err != nil {
			return nil, err
		}
		var left []*partition
		for _, p := range parts {
			if reason, flow := pending(p); reason != "" {
				left = append(left, p)
				delays = append(delays, delay{subject: p.name.String(), reason: reason, flow: flow})
			}
		}
		parts = left
		return delays, nil
	})
}
