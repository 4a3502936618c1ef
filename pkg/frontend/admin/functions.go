package admin

import (
	"fmt"
	"net/http"
	"strings"

	"geminga/pkg/broker/packages"
	"geminga/pkg/frontend/admin/functions"
	"geminga/pkg/security/authz"
)

const (
	pathV3       = "/admin/v3/"
	pathPackages = pathV3 + "packages/{type}/{tenant}/{namespace}"
	bringsCode   = "; only for superusers unless `functionsAllowTenantCode` is set"
)

// functionsAPI has the routes of package functions.
type functionsAPI struct {
	on       *adapter
	guard    *guard
	worker   functions.Worker
	packages functions.Packages
}

type packageHandler func(packages.Name, http.ResponseWriter, *http.Request) error

// hasStreamedBody reports that the body of a request may be a file of code, which is not read as text.
func hasStreamedBody(path string) bool {
	for _, start := range []string{"packages/", "functions/", "source", "sink"} {
		if strings.HasPrefix(path, pathV3+start) {
			return true
		}
	}
	return strings.HasPrefix(path, pathAdmin+"/functions/")
}

func (a *functionsAPI) packageRoutes() []route {
	const version = pathPackages + "/{package}/{version}"
	p := a.packages
	brief := func(serve packageHandler) http.HandlerFunc { return a.on.broker(onPackage(serve)) }
	return []route{
		{"GET", pathPackages, authz.Packages, "the packages of a type: `function`, `source` or `sink`", brief(p.List)},
		{"GET", pathPackages + "/{package}", authz.Packages, "its versions", brief(p.List)},
		{"POST", version, authz.Packages, "upload a form with `file` and `metadata`" + bringsCode, a.withCode(onPackage(p.Upload))},
		{"GET", version, authz.Packages, "download it", a.on.transfer(onPackage(p.Download))},
		{"DELETE", version, authz.Packages, "delete it", brief(p.Delete)},
		{"GET", version + "/metadata", authz.Packages, "its description, contact and properties", brief(p.Metadata)},
		{"PUT", version + "/metadata", authz.Packages, "its description, contact and properties", brief(p.SetMetadata)},
		{"GET", pathOwn + "/packages/{tenant}/{namespace}", authz.Packages, "all versions, with their sizes", brief(p.Summaries)},
	}
}

func onPackage(serve packageHandler) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		ns, err := namespaceOf(r)
		name := packages.Name{
			Namespace: ns, Type: strings.ToLower(r.PathValue("type")), Package: r.PathValue("package"), Version: r.PathValue("version"),
		}
		if err == nil && name.Type != "" {
			err = name.Check()
		}
		if err != nil {
			return err
		}
		return serve(name, w, r)
	}
}

// workerRoutes leave to superusers whatever they do not name, so that a route which a later worker adds lets nobody in.
func (a *functionsAPI) workerRoutes() (all []route) {
	const manage = "list, read, delete, start or stop"
	forward := a.on.transfer(a.worker.Forward)
	for _, kind := range []struct {
		need           authz.Need
		root, builtins string
	}{
		{authz.Functions, "functions", "builtins"},
		{authz.Sources, "source", "builtinsources"}, {authz.Sources, "sources", "builtinsources"},
		{authz.Sinks, "sink", "builtinsinks"}, {authz.Sinks, "sinks", "builtinsinks"},
	} {
		root := pathV3 + kind.root
		one := root + "/{tenant}/{namespace}/{name}"
		all = append(all,
			route{"POST", one, kind.need, "create or update" + bringsCode, a.withCode(a.worker.Forward)},
			route{"PUT", one, kind.need, "create or update" + bringsCode, a.withCode(a.worker.Forward)},
			route{"GET", root + "/{tenant}/{namespace}/*", kind.need, manage, forward},
			route{"DELETE", one, kind.need, manage, forward},
		)
		for _, action := range []string{"/start", "/stop", "/restart"} {
			all = append(all, route{"POST", one + action, kind.need, manage, forward},
				route{"POST", one + "/{instance}" + action, kind.need, manage, forward})
		}
		all = append(all, route{"GET", root + "/" + kind.builtins, anybody, "what the worker has built in", forward})
	}
	all = append(all, route{"POST", pathV3 + "functions/{tenant}/{namespace}/{name}/trigger", authz.Functions,
		"send a function a message" + bringsCode, a.withCode(a.worker.Forward)})
	for _, path := range []string{
		pathV3 + "functions/*", pathV3 + "sources/*", pathV3 + "sinks/*", pathV3 + "source/*", pathV3 + "sink/*",
		pathAdmin + "/functions/*", pathAdmin + "/worker/*", pathAdmin + "/worker-stats/*",
	} {
		all = append(all, route{"*", path, superuser, "the worker's other routes", forward})
	}
	return all
}

// withCode serves a request that uses the worker's rights: it brings code, or has the worker write to a topic.
func (a *functionsAPI) withCode(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return a.on.transfer(func(w http.ResponseWriter, r *http.Request) error {
		if !a.worker.AllowTenantCode {
			if err := a.guard.authorize(r, authz.Request{Need: superuser}); err != nil {
				return fmt.Errorf("%w, and functionsAllowTenantCode is off, because this request would act with the rights of the worker", err)
			}
		}
		return serve(w, r)
	})
}
