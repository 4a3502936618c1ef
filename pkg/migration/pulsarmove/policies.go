package pulsarmove

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"geminga/pkg/remote/adminclient"
)

// policyValue is compact JSON. What Pulsar has set is passed on as it is, with the fields that this version does not know.
type policyValue string

const unset policyValue = ""

func valueOf(v any) policyValue {
	text, _ := json.Marshal(v) // of numbers and texts
	return valueIn(text)
}

// valueIn is unset for each way to say "nothing".
func valueIn(text []byte) policyValue {
	var b bytes.Buffer
	if json.Compact(&b, text) != nil || slices.Contains([]string{"null", "{}", "[]", `""`}, b.String()) {
		return unset
	}
	return policyValue(b.String())
}

// decoded is zero for a value of another type.
func decoded[T any](v policyValue) (t T) {
	_ = json.Unmarshal([]byte(v), &t)
	return t
}

// member returns a value of a JSON object.
func (v policyValue) member(name string) policyValue {
	return valueIn(decoded[policyFields](v)[name])
}

// policyFields are all policies of a namespace, by policy.field.
type policyFields map[string]json.RawMessage

func (p *policy) name() string { return cmp.Or(p.ofNamespace.name, p.ofTopic.name) }

// in returns the policy's value among those of a namespace.
func (p *policy) in(fields policyFields, cluster string) policyValue {
	v := valueIn(fields[p.field])
	if p.byCluster {
		return v.member(cluster)
	}
	return p.ofRoute(v)
}

// ofRoute returns the policy's value in the answer of its own route.
func (p *policy) ofRoute(v policyValue) policyValue {
	switch {
	case p.quota != "":
		return v.member(string(p.quota))
	case v == p.shownUnset:
		return unset
	}
	return v
}

// at returns where a namespace or a topic sets the policy for its own cluster.
func (p *policy) at(scope adminclient.Scope) place {
	at := p.ofNamespace.of(scope)
	if scope.Topic != nil {
		at = p.ofTopic.of(scope)
	}
	if p.quota != "" {
		at = at.with("backlogQuotaType", string(p.quota))
	}
	return at
}

// value is a policy as Pulsar has it, apart from the job's own changes.
type value struct {
	*policy
	local   place
	global  bool
	own     policyValue // at this level
	inForce policyValue // of a namespace also by Pulsar's settings
}

func (v *value) place() place {
	if v.global {
		return v.local.global()
	}
	return v.local
}

// original returns what a place had before the job has changed it, and false if it has not.
type original func(place) (policyValue, bool)

// namespaceValues returns all policies of a namespace, set or not.
func namespaceValues(ns *namespace, pulsar settings, before original) (values []value) {
	for i := range policyTable {
		p := &policyTable[i]
		if p.field == "" {
			continue
		}
		v := value{policy: p, local: p.at(ns.scope()), own: p.in(ns.fields, pulsar.text("clusterName"))}
		if own, changed := before(v.local); changed {
			v.own = own
		}
		v.inForce = v.own
		if v.own == unset && p.byDefault != nil {
			v.inForce = p.byDefault(pulsar)
		}
		values = append(values, v)
	}
	return values
}

// forGeminga is what a namespace must set there to behave as on Pulsar.
func (v *value) forGeminga(geminga settings) policyValue {
	if v.own == unset && v.byDefault != nil && v.inForce == v.byDefault(geminga) {
		return unset
	}
	return v.inForce
}

// duringMove is what a namespace must set on Geminga until the move ends.
func (v *value) duringMove(geminga settings) policyValue {
	if v.lacks != "" {
		return unset
	}
	return cmp.Or(v.off, v.forGeminga(geminga))
}

// afterMove takes what the namespace had on Geminga before, which wins over a mere default of Pulsar's.
func (v *value) afterMove(geminga settings, before policyValue) policyValue {
	return cmp.Or(v.own, before, v.forGeminga(geminga))
}

func (v *value) costsBacklog() bool { return v.limits != nil && v.limits(v.inForce) }

// override is a change of a policy that is undone later.
type override struct {
	at          place
	before, now policyValue
}

// liftsOf switches off what would cost Pulsar's backlogs a message. The replicator begins with all that retention keeps as its
// backlog, and the subscriptions that consumers have left are the way back.
func liftsOf(values []value) (lifts []override) {
	for _, v := range values {
		coveredLocally := func(o value) bool { return !o.global && o.local == v.local }
		switch {
		case !v.costsBacklog():
		case !v.global:
			lifts = append(lifts, override{v.local, v.own, v.off})
		case !slices.ContainsFunc(values, coveredLocally): // a global value is other clusters' too, so a local one covers it
			lifts = append(lifts, override{v.local, unset, v.off})
		}
	}
	return lifts
}

// readerLimits are the policies that can refuse a reader, with the settings that stand for them.
func readerLimits(s settings) map[string]policyValue {
	types := strings.FieldsFunc(s.text("subscriptionTypesEnabled"), func(r rune) bool { return strings.ContainsRune("[], ", r) })
	return map[string]policyValue{
		maxConsumersField:     valueOf(s.number("maxConsumersPerTopic")),
		maxSubscriptionsField: valueOf(s.number("maxSubscriptionsPerTopic")),
		typesField:            valueOf(types),
	}
}

// admittingReader returns the value with which one of the readerLimits lets a reader in; unset if it does so already.
func admittingReader(field string, inForce policyValue) policyValue {
	const exclusive = "Exclusive"
	types := decoded[[]string](inForce)
	switch {
	case field == typesField && len(types) > 0 && !slices.Contains(types, exclusive):
		return valueOf(append(types, exclusive))
	case field != typesField && isPositive(inForce):
		return valueOf(0)
	}
	return unset
}
