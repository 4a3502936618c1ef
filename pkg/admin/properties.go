package admin

import (
	"fmt"
	"net/http"

	"geminga/pkg/policy"
)

func (a *policiesAPI) propertyRoutes() []route {
	return []route{
		{"GET", pathNamespace + "/properties", tenantAdmin, "all properties", a.atLevel(getProperties)},
		{"PUT", pathNamespace + "/properties", tenantAdmin, "add or change properties", a.atLevel(putProperties)},
		{"DELETE", pathNamespace + "/properties", tenantAdmin, "remove all properties", a.atLevel(clearProperties)},
		{"GET", pathNamespace + "/property/{key}", tenantAdmin, "one property", a.atLevel(getProperty)},
		{"DELETE", pathNamespace + "/property/{key}", tenantAdmin, "remove a property", a.atLevel(takeProperty)},
		{"PUT", pathNamespace + "/property/{key}/{value}", tenantAdmin, "set a property", a.atLevel(putProperty)},
		{"GET", pathTopic + "/properties", mayLookUp, "all properties", a.atLevel(getProperties)},
		{"PUT", pathTopic + "/properties", tenantAdmin, "add or change properties", a.atLevel(putProperties)},
		{"DELETE", pathTopic + "/properties", tenantAdmin, "remove the property `key`", a.atLevel(deleteProperty)},
	}
}

func getProperties(l level) error {
	own, _, err := l.read()
	return l.answer(policy.Map[string](own.Properties), err)
}

func putProperties(l level) error {
	var more map[string]string
	if err := readJSON(l.r, &more); err != nil {
		return err
	}
	return l.change(func(p *policies) {
		for key, value := range more {
			put(&p.Properties, key, value)
		}
	})
}

func clearProperties(l level) error { return l.change(func(p *policies) { p.Properties = nil }) }

func getProperty(l level) error {
	own, _, err := l.read()
	return l.answer(bare(own.Properties[l.r.PathValue("key")]), err)
}

func putProperty(l level) error {
	return l.change(func(p *policies) { put(&p.Properties, l.r.PathValue("key"), l.r.PathValue("value")) })
}

// takeProperty answers the value that it removes.
func takeProperty(l level) error {
	key, value := l.r.PathValue("key"), ""
	err := l.edit(func(p *policies) {
		value = p.Properties[key]
		delete(p.Properties, key)
	})
	return l.answer(bare(value), err)
}

func deleteProperty(l level) error {
	query := l.r.URL.Query()
	if !query.Has("key") {
		return fmt.Errorf("%w: %s needs ?key=", errBadValue, http.MethodDelete)
	}
	return l.change(func(p *policies) { delete(p.Properties, query.Get("key")) })
}
