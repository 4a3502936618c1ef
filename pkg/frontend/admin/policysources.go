package admin

import (
	"cmp"
	"net/http"
	"net/url"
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
	return slices.Insert(levels, 0, policyLevel{"topic", own.Over(own.Globals()), applied}), err
}

func servePoliciesInForce(sc policyScope) error {
	levels, err := sc.levels()
	if err != nil {
		return err
	}
	var shown []policyInForce
	for _, row := range slices.Concat(storagePolicies(), offloadPolicies(), limitPolicies(), clientPolicies()) {
		name := cmp.Or(row.ofNamespace.name, row.ofTopic.name)
		switch {
		case strings.Contains(name, "{"), sc.topic == nil && row.ofNamespace.name == "":
		case name == "backlogQuota":
			bySize, byAge := row.inForce(sc, levels, name, nil), row.inForce(sc, levels, name+"ByAge",
				url.Values{"backlogQuotaType": {policy.QuotaOfAge}})
			bySize.Description, byAge.Description = "the largest backlog, and what happens beyond",
				"the oldest backlog, and what happens beyond"
			shown = append(shown, bySize, byAge)
		default:
			shown = append(shown, row.inForce(sc, levels, name, nil))
		}
	}
	return sc.answer(object{"policies": shown}, nil)
}

// inForce reads the policy as Pulsar's route does with this query.
func (row *policyRow) inForce(sc policyScope, levels []policyLevel, name string, query url.Values) policyInForce {
	sc.r = &http.Request{URL: &url.URL{RawQuery: query.Encode()}}
	p := policyInForce{
		Name: name, Description: strings.NewReplacer(withAuthorization, "", "`", "").Replace(row.description), Level: "broker",
		Value: row.field.get(sc, &levels[0].applied), Inherited: row.field.get(sc, &levels[1].applied),
	}
	if i := slices.IndexFunc(levels, func(l policyLevel) bool { return row.field.get(sc, &l.own) != nil }); i >= 0 {
		p.Level = levels[i].name
	}
	root, set := pathAdmin+"/namespaces/"+escape(sc.namespace.Tenant)+"/"+escape(sc.namespace.Local()), row.ofNamespace
	if sc.topic != nil {
		root, set = topicPath(sc.topic.Partitioned()), row.ofTopic
	}
	if set.name != "" {
		p.Path, p.Method, p.Parameter = strings.TrimSuffix(root+"/"+set.name+"?"+query.Encode(), "?"), set.method, set.parameter
	}
	return p
}
