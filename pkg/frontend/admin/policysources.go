package admin

import (
	"slices"
	"strings"

	"geminga/pkg/messaging/policy"
)

// policyInForce is a policy with the level that its value comes from, and the request that changes it at the level that was
// asked.
type policyInForce struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	Value       any    `json:"value"`
	Level       string `json:"level"`
	Inherited   any    `json:"inherited"` // in force without the value of the level that was asked
	Path        string `json:"path,omitempty"`
	Method      string `json:"method,omitempty"`
	Parameter   string `json:"parameter,omitempty"` // of the query, if the value is not in the body

	// For the console, which builds its forms from these.
	Title string        `json:"title"`
	Group policy.Group  `json:"group"`
	Parts []policy.Part `json:"parts"`
	Loses string        `json:"loses,omitempty"`
}

// policyLevel is what one level sets, and what is in force at it.
type policyLevel struct {
	name         string
	own, applied policies
}

func (a *policiesAPI) levelRoutes() []route {
	const what = "the policies in force, each with the level that it comes from"
	return []route{
		{"GET", pathOwn + "/policies/{tenant}/{namespace}", tenantAdmin, what, a.inScope(servePoliciesInForce)},
		{"GET", pathOwn + "/policies" + pathTopicName, tenantAdmin, what, a.inScope(servePoliciesInForce)},
	}
}

// levels returns them from the one that was asked down to the broker's.
func (sc policyScope) levels() ([]policyLevel, error) {
	settings := sc.broker.PoliciesOfBroker()
	own, applied, err := sc.broker.PoliciesOfNamespace(sc.r.Context(), sc.namespace)
	levels := []policyLevel{{"namespace", own, applied}, {"broker", settings, settings}}
	if err != nil || sc.topic == nil {
		return levels, err
	}
	own, applied, err = sc.read()
	if own.InheritsRetention(applied.Retention) {
		own.Retention = nil
	}
	return slices.Insert(levels, 0, policyLevel{"topic", own.Over(own.Globals()), applied}), err
}

func servePoliciesInForce(sc policyScope) error {
	levels, err := sc.levels()
	if err != nil {
		return err
	}
	var shown []policyInForce
	for _, d := range policy.All() {
		if d.Title != "" && (sc.topic != nil || d.Namespace.Exists()) {
			shown = append(shown, sc.inForce(&d, levels))
		}
	}
	return sc.answer(object{"policies": shown}, nil)
}

func (sc policyScope) inForce(d *policy.Descriptor, levels []policyLevel) policyInForce {
	key, query := sc.broker.ClusterName(), ""
	if d.Key.IsQuota() {
		key = string(d.Key)
	}
	if d.Key == policy.QuotaOfAge {
		query = "?backlogQuotaType=" + key
	}
	p := policyInForce{
		Name: d.Name(), Description: strings.NewReplacer(withAuthorization, "", "`", "").Replace(d.Description), Level: "broker",
		Value: d.Get(&levels[0].applied, key), Inherited: d.Get(&levels[1].applied, key),
		Title: d.Title, Group: d.Group, Parts: d.Parts, Loses: d.Loses,
	}
	if i := slices.IndexFunc(levels, func(l policyLevel) bool { return d.Get(&l.own, key) != nil }); i >= 0 {
		p.Level = levels[i].name
	}
	root, set := pathAdmin+"/namespaces/"+escape(sc.namespace.Tenant)+"/"+escape(sc.namespace.Local()), d.Namespace
	if sc.topic != nil {
		root, set = topicPath(sc.topic.Partitioned()), d.Topic
	}
	if set.Exists() {
		p.Path, p.Method = root+"/"+set.Name+query, set.Method
	}
	if set.From == policy.FromQuery {
		p.Parameter = set.Name
	}
	return p
}
