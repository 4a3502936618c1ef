package schemaregistry

import (
	"net/url"
	"strings"

	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/authz"
)

// route is one method and path. need is a permission on the path's subject, if that has one.
type route struct {
	method, path string
	need         authz.Need
	serve        func(*call) (any, error)
}

// Lists leave out what the caller may not read. The handlers of the routes that are marked * ask for more.
var routeTable = []route{
	{"GET", "", authz.AnyRole, constant(struct{}{})},
	{"GET", "contexts", authz.AnyRole, listContexts},
	{"GET", "v1/metadata/id", authz.AnyRole, getClusterID},
	{"GET", "v1/metadata/version", authz.AnyRole, getBuild},
	{"GET", "geminga/subjects", authz.AnyRole, listSummaries},
	{"GET", "schemas/types", authz.AnyRole, constant([]string{subjects.JSON, subjects.Protobuf, subjects.Avro})},
	{"GET", "schemas", authz.AnyRole, listSchemas},
	{"GET", "schemas/ids/{id}", authz.AnyRole, getSchema},
	{"GET", "schemas/ids/{id}/schema", authz.AnyRole, onlyText(getSchema)},
	{"GET", "schemas/ids/{id}/subjects", authz.AnyRole, listSubjectsOfSchema},
	{"GET", "schemas/ids/{id}/versions", authz.AnyRole, listVersionsOfSchema},
	{"GET", "schemas/guids/{guid}", authz.AnyRole, getSchema},
	{"GET", "subjects", authz.AnyRole, listSubjects},
	{"POST", "subjects/{subject}", authz.Lookup, lookUp},
	{"DELETE", "subjects/{subject}", authz.DeleteRecords, deleteSubject},
	{"GET", "subjects/{subject}/metadata", authz.Lookup, getByMetadata},
	{"GET", "subjects/{subject}/versions", authz.Lookup, listVersions},
	{"POST", "subjects/{subject}/versions", authz.Lookup, register},                              // *
	{"GET", "subjects/{subject}/versions/{version}", authz.AnyRole, getVersion},                  // *
	{"GET", "subjects/{subject}/versions/{version}/schema", authz.AnyRole, onlyText(getVersion)}, // *
	{"GET", "subjects/{subject}/versions/{version}/referencedby", authz.Lookup, listReferrers},
	{"DELETE", "subjects/{subject}/versions/{version}", authz.DeleteRecords, deleteVersion},
	{"POST", "compatibility/subjects/{subject}/versions", authz.Lookup, checkCompatibility},
	{"POST", "compatibility/subjects/{subject}/versions/{version}", authz.Lookup, checkCompatibility},
	{"GET", "config", authz.AnyRole, getConfig},
	{"PUT", "config", authz.Superuser, putConfig},
	{"DELETE", "config", authz.Superuser, deleteConfig},
	{"GET", "config/{subject}", authz.Lookup, getConfig},
	{"PUT", "config/{subject}", authz.AlterConfigs, putConfig},
	{"DELETE", "config/{subject}", authz.AlterConfigs, deleteConfig},
	{"GET", "mode", authz.AnyRole, getMode},
	{"PUT", "mode", authz.Superuser, putMode},
	{"DELETE", "mode", authz.Superuser, deleteMode},
	{"GET", "mode/{subject}", authz.Lookup, getMode},
	{"PUT", "mode/{subject}", authz.AlterConfigs, putMode},
	{"DELETE", "mode/{subject}", authz.AlterConfigs, deleteMode},
}

func constant(answer any) func(*call) (any, error) {
	return func(*call) (any, error) { return answer, nil }
}

func routeOf(method string, parts []string) (_ route, values map[string]string, err error) {
	err = errNoRoute
	for _, r := range routeTable {
		if values := match(segments(r.path), parts); values != nil && r.method == method {
			return r, values, nil
		} else if values != nil {
			err = errMethod
		}
	}
	return route{}, nil, err
}

// segments ignores slashes that are doubled or at the end, which clients send. http.ServeMux would redirect those.
func segments(path string) []string {
	return strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
}

func match(pattern, parts []string) map[string]string {
	if len(pattern) != len(parts) {
		return nil
	}
	values := map[string]string{}
	for i, wanted := range pattern {
		if name := strings.Trim(wanted, "{}"); name != wanted {
			values[name], _ = url.PathUnescape(parts[i]) // EscapedPath is well-formed
		} else if wanted != parts[i] {
			return nil
		}
	}
	return values
}
