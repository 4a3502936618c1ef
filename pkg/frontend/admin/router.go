package admin

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/observe/health"
)

// router finds the route of a request. Pulsar's paths overlap ({bundle}/clearBacklog, clearBacklog/{subscription}), which
// http.ServeMux refuses. Here, at the first part in which two routes differ, a literal wins over a {value}.
type router []compiled

type compiled struct {
	route
	parts []string
	rank  string
	// segments and scalable say that its topic may also be in the domain segment or topic.
	segments, scalable bool
}

func newRouter(sections []section) (rt router) {
	for _, s := range sections {
		for _, r := range s.routes {
			c := compiled{route: r, parts: strings.Split(r.path, "/")}
			c.segments = strings.Contains(r.path, "{topic}") && !strings.HasPrefix(r.path, pathKafka)
			c.scalable = c.segments && (slices.Contains([]string{"Policies", "Properties", "Permissions"}, s.title) ||
				strings.HasPrefix(r.path, "/lookup/") || strings.HasPrefix(r.path, pathOwn))
			for _, part := range c.parts {
				switch {
				case part == "*":
					c.rank += "2"
				case isValue(part) && part != anyDomain:
					c.rank += "1"
				default:
					c.rank += "0"
				}
			}
			rt = append(rt, c)
		}
	}
	slices.SortStableFunc(rt, func(a, b compiled) int { return strings.Compare(a.rank, b.rank) })
	return rt
}

const anyDomain = "{" + pathDomain + "}"

func isValue(part string) bool { return strings.HasPrefix(part, "{") }

func (c *compiled) matches(parts []string) bool {
	for i, want := range c.parts {
		switch {
		case want == "*":
			return true
		case i == len(parts):
			return false
		case want == anyDomain || want == naming.Persistent:
			if !c.hasDomain(parts[i], want == anyDomain) {
				return false
			}
		case !isValue(want) && want != parts[i]:
			return false
		}
	}
	return len(parts) == len(c.parts)
}

func (c *compiled) hasDomain(domain string, nonPersistent bool) bool {
	return domain == naming.Persistent || domain == naming.NonPersistent && nonPersistent ||
		domain == naming.Segment && c.segments || domain == naming.Scalable && c.scalable
}

// serve answers a request and returns true if some route has its path, even if the method is wrong.
func (rt router) serve(w http.ResponseWriter, r *http.Request) bool {
	escaped := r.URL.EscapedPath()
	clean := path.Clean(escaped)
	parts := strings.Split(clean, "/")
	var allowed []string
	for i := range rt {
		switch c := &rt[i]; {
		case !c.matches(parts):
		case c.method != r.Method && c.method != "*" && (c.method != http.MethodGet || r.Method != http.MethodHead):
			allowed = append(allowed, c.method)
		case clean != escaped:
			http.Redirect(w, r, clean+"?"+r.URL.RawQuery, http.StatusTemporaryRedirect)
			return true
		default:
			c.call(w, r, parts)
			return true
		}
	}
	if len(allowed) == 0 || clean != escaped {
		return false
	}
	slices.Sort(allowed)
	methods := strings.Join(slices.Compact(allowed), ", ")
	w.Header().Set("Allow", methods)
	health.WriteReason(w, http.StatusMethodNotAllowed,
		errNoPath.Error()+" for the method "+r.Method+", only for "+methods+": "+r.URL.Path)
	return true
}

func (c *compiled) call(w http.ResponseWriter, r *http.Request, parts []string) {
	r.Pattern = c.path
	for i, part := range c.parts {
		if isValue(part) {
			value, _ := url.PathUnescape(parts[i]) // EscapedPath is well-formed
			r.SetPathValue(strings.Trim(part, "{}"), value)
		}
	}
	c.serve(w, r)
}
