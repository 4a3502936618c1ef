package pulsarmove

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

// policyEditor suspends policies on both clusters during the migration, and puts them in force at its end.
type policyEditor struct {
	*env
	linker *linker
}

// override changes a policy until its record is restored.
func (pe *policyEditor) override(ctx context.Context, c *cluster, kind recordKind, namespace string, o override) error {
	r := record{Kind: kind, On: c.side, Owner: namespace, Place: o.at, Value: string(o.before)}
	if err := pe.journal.note(ctx, r); err != nil {
		return err
	}
	return c.setPolicy(ctx, o.at, o.now)
}

// restore undoes an override, if there is one.
func (pe *policyEditor) restore(ctx context.Context, c *cluster, kind recordKind, namespace string, at place) error {
	return pe.linker.undo(ctx, kind, func(r record) bool { return r.On == c.side && r.Owner == namespace && r.Place.Path == at.Path })
}

// originalOn looks the overrides of a namespace and its topics up.
func (en *env) originalOn(c *cluster, ns *namespace) original {
	return func(at place) (policyValue, bool) {
		for _, kind := range []recordKind{kindPolicy, kindReader} {
			if r, ok := en.journal.find(record{Kind: kind, On: c.side, Owner: ns.String(), Place: at}); ok {
				return policyValue(r.Value), true
			}
		}
		return unset, false
	}
}

func (en *env) values(ns *namespace) []value {
	return namespaceValues(ns, en.pulsar.settings, en.originalOn(en.pulsar, ns))
}

func (pe *policyEditor) suspendOnPulsar(ctx context.Context, ns *namespace, values []value) error {
	for _, o := range liftsOf(values) {
		if err := pe.override(ctx, pe.pulsar, kindPolicy, ns.String(), o); err != nil {
			return err
		}
	}
	return nil
}

// suspendNamespacePolicies switches the policies off that wait for the end of the move, and sets the others.
func (pe *policyEditor) suspendNamespacePolicies(ctx context.Context, ns *namespace, values []value) error {
	onTarget, _, err := pe.geminga.namespacePolicies(ctx, ns.name)
	if err != nil {
		return err
	}
	before := map[string]policyValue{}
	for _, v := range values {
		if now := v.in(onTarget, pe.geminga.name); v.off != unset && now != unset {
			before[v.local.Path] = now
		}
	}
	text, _ := json.Marshal(before) // of texts
	if err := pe.journal.note(ctx, record{Kind: kindHeld, Owner: ns.String(), Value: string(text)}); err != nil {
		return err
	}
	for _, v := range values {
		if wanted := v.duringMove(pe.geminga.settings); wanted != unset && wanted != v.in(onTarget, pe.geminga.name) {
			if err := pe.geminga.setPolicy(ctx, v.local, wanted); err != nil {
				return err
			}
		}
	}
	return nil
}

func (pe *policyEditor) restoreNamespacePolicies(ctx context.Context, ns *namespace) error {
	r, held := pe.journal.find(record{Kind: kindHeld, Owner: ns.String()})
	if !held {
		return nil
	}
	var before map[string]policyValue
	if err := json.Unmarshal([]byte(r.Value), &before); err != nil {
		return fmt.Errorf("the record of %s in %s: %w", ns, JournalNamespace, err)
	}
	for _, v := range slices.Backward(pe.values(ns)) {
		if v.off == unset {
			continue
		}
		if err := pe.geminga.setPolicy(ctx, v.local, v.afterMove(pe.geminga.settings, before[v.local.Path])); err != nil {
			return err
		}
	}
	return pe.journal.remove(ctx, r)
}

// suspendTopicPolicies switches off what a topic that Geminga had before the move sets itself, which would win over its namespace.
func (pe *policyEditor) suspendTopicPolicies(ctx context.Context, t *topic) error {
	for i := range slices.Backward(policyTable) { // the quotas first, as unlimited retention fits any
		p := &policyTable[i]
		if p.off == unset || !p.ofTopic.exists() {
			continue
		}
		for _, at := range []place{p.at(t.scope()), p.at(t.scope()).global()} {
			own, err := pe.geminga.readPolicy(ctx, p, at)
			if err == nil && own != unset && own != p.off {
				err = pe.override(ctx, pe.geminga, kindPolicy, t.namespace.String(), override{at, own, p.off})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// setTopicPolicies sets either those that wait for the end of the move, or the others.
func (pe *policyEditor) setTopicPolicies(ctx context.Context, t *topic, atEnd bool) error {
	for _, v := range t.values {
		if v.lacks != "" || (v.off != unset) != atEnd {
			continue
		}
		if err := pe.geminga.setPolicy(ctx, v.place(), v.own); err != nil {
			return err
		}
		// Pulsar's value takes the place of the one that the topic had on Geminga.
		held, ok := pe.journal.find(record{Kind: kindPolicy, On: onGeminga, Owner: t.namespace.String(), Place: v.place()})
		if ok && atEnd {
			if err := unless(http.StatusNotFound, pe.journal.remove(ctx, held)); err != nil {
				return err
			}
		}
	}
	return nil
}
