package pulsarmove

import (
	"net/http"
	"net/url"
	"strings"

	"geminga/pkg/remote/adminclient"
)

const root = "/admin/v2"

// route is a way to change something below a namespace or a topic. GET reads it there, and DELETE removes it.
// The zero route is none.
type route struct {
	method, name string
	inQuery      bool // the value is a parameter of the route's name, and not the body
}

func post(name string) route { return route{method: http.MethodPost, name: name} }
func put(name string) route  { return route{method: http.MethodPut, name: name} }

func (r route) exists() bool { return r != route{} }

// of returns the route's place in a namespace or a topic.
func (r route) of(scope adminclient.Scope) place {
	at := place{Method: r.method, Path: scope.Path() + "/" + r.name}
	if r.inQuery {
		at.Parameter = r.name
	}
	return at
}

// place is a route of one namespace or topic. The journal stores it.
type place struct {
	Method    string `json:"method,omitempty"`
	Path      string `json:"path"`                // with its query
	Parameter string `json:"parameter,omitempty"` // of the query, if the value is not in the body
}

func (p place) with(parameter, value string) place {
	separator := "?"
	if strings.Contains(p.Path, "?") {
		separator = "&"
	}
	p.Path += separator + parameter + "=" + url.QueryEscape(value)
	return p
}

// global is the place of a topic's value that holds in all clusters.
func (p place) global() place { return p.with("isGlobal", "true") }

func replicationClustersOf(scope adminclient.Scope) place {
	return place{Path: scope.Path() + "/replication"}
}
func allowedClustersOf(scope adminclient.Scope) place {
	return place{Path: scope.Path() + "/allowedClusters"}
}
func propertiesOf(scope adminclient.Scope) place { return put("properties").of(scope) }

// settingPlace is where a broker's dynamic setting is stored.
func settingPlace(name string) place { return place{Path: root + "/brokers/configuration/" + name} }

// service is something that runs inside Pulsar. Its value is the route that lists those of a namespace.
type service string

const scalableTopics service = root + "/scalable/"
