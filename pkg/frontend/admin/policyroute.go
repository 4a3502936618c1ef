package admin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"geminga/pkg/messaging/policy"
)

// policyRoute serves one policy of a namespace or of a topic.
type policyRoute struct {
	policy.Route
	policy *policy.Descriptor
}

// global reports that the request is about the value that a topic sets for all clusters.
func (p policyRoute) global(sc policyScope) bool {
	return sc.topic != nil && !p.Local && sc.r.URL.Query().Get("isGlobal") == "true"
}

// key returns the entry that the request means, if the policy is in a map.
func (p policyRoute) key(sc policyScope) string {
	switch key := p.policy.Key; {
	case key.IsQuota():
		return cmp.Or(sc.r.URL.Query().Get("backlogQuotaType"), policy.QuotaOfSize)
	case key == policy.BySubscription:
		return subscriptionOf(sc.r)
	}
	return sc.broker.ClusterName()
}

func (p policyRoute) get(sc policyScope) error {
	shown, applied, err := sc.read()
	if p.global(sc) {
		shown = shown.Globals()
		applied = shown.Over(applied)
	}
	inForce := p.Applied || sc.r.URL.Query().Get("applied") == "true"
	if inForce {
		shown = applied
	}
	value := p.policy.Get(&shown, p.key(sc))
	if value == nil && inForce && p.policy.Key == policy.BySubscription {
		if ofAll := shown.SubscriptionDispatchRate[sc.broker.ClusterName()]; ofAll != nil {
			value = ofAll
		}
	}
	if value == nil {
		return sc.answer(p.Unset, err)
	}
	if text, ok := value.(string); ok && p.From == policy.FromText {
		value = rawText(text)
	}
	return sc.answer(value, err)
}

// set also serves DELETE.
func (p policyRoute) set(sc policyScope) error {
	text, err := p.valueIn(sc.r)
	if err != nil {
		return err
	}
	edit, err := p.parse(text, p.key(sc))
	if err != nil {
		return fmt.Errorf("%s: %w", p.Name, err)
	}
	if p.global(sc) {
		edit = inGlobals(edit)
	}
	if p.Answers200 {
		return sc.answer(nil, sc.edit(edit))
	}
	return sc.answer(noContent{}, sc.edit(edit))
}

func (p policyRoute) valueIn(r *http.Request) ([]byte, error) {
	switch {
	case r.Method == http.MethodDelete:
		return nil, nil
	case p.From == policy.FromCall:
		return []byte("true"), nil
	case p.From != policy.FromQuery:
		return io.ReadAll(r.Body)
	case !r.URL.Query().Has(p.Name):
		return nil, fmt.Errorf("%w: give it as ?%s=", errBadValue, p.Name)
	}
	return []byte(r.URL.Query().Get(p.Name)), nil
}

// parse returns the edit that sets a value. As in Pulsar, no text or null takes the policy away.
func (p policyRoute) parse(text []byte, key string) (edit func(*policies), err error) {
	if p.policy.Field == nil {
		if len(text) > 0 {
			err = fmt.Errorf("%w: %s are not supported", errBadValue, strings.TrimPrefix(p.policy.Description, policy.NeverSet))
		}
		return func(*policies) {}, err
	}
	var value any = new(string(text))
	if p.From != policy.FromText {
		value = p.policy.NewValue()
		err = decodePolicy(text, value)
	}
	return func(of *policies) { p.policy.Set(of, key, value) }, err
}

// decodePolicy takes numbers and booleans in quotes too, as Pulsar does.
func decodePolicy(text []byte, value any) error {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil
	}
	err := json.Unmarshal(text, value)
	if err != nil && json.Unmarshal(regexp.MustCompile(`"(-?[0-9.]+|true|false)"`).ReplaceAll(text, []byte("$1")), value) != nil {
		return fmt.Errorf("%w: %w", errBadValue, err)
	}
	return nil
}

func inGlobals(edit func(*policies)) func(*policies) {
	return func(p *policies) {
		p.Global = new(p.Globals())
		edit(p.Global)
	}
}
