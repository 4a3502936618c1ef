package schemaregistry

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"

	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/observe/audit"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/origin"
	"geminga/pkg/storage/metastore"
)

// Authorizer is the catalog's.
type Authorizer interface {
	Authorize(ctx context.Context, id auth.Identity, r authz.Request) error
	AuthorizeByWatch(id auth.Identity, r authz.Request) error
}

// Options are what a Handler needs of the broker.
type Options struct {
	Bridge        *schemabridge.Bridge
	Authenticator *auth.Authenticator // nil: authentication is off
	Authorizer    Authorizer
	Origins       *origin.Guard
	Logger        *slog.Logger
	Audit         *audit.Trail // may be nil
	MeterProvider metric.MeterProvider

	// ClusterID returns the id by which Kafka clients know the cluster.
	ClusterID       func(context.Context) string
	Version, Commit string // of this build
}

// WebPath is where the web port serves the registry, for the console and geminga.
const WebPath = "/admin/geminga/v1/registry"

// Handler serves all routes.
type Handler struct {
	opts    Options
	metrics *metrics
}

// New registers the metrics.
func New(o Options) (*Handler, error) {
	m, err := newMetrics(o.MeterProvider, func() subjects.Size { return o.Bridge.Subjects.Cached().Size })
	return &Handler{o, m}, err
}

// text is an answer that is sent as it is.
type text string

// schemaList is sent piece by piece, because it may be the whole registry.
type schemaList []described

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), metastore.RetryFor)
	defer cancel()
	c := &call{Options: &h.opts, registry: h.opts.Bridge.Subjects, ctx: ctx, request: r.Clone(ctx), query: r.URL.Query()}
	c.changes = r.Method == http.MethodPut || r.Method == http.MethodDelete
	answer, err := c.serve()
	status := http.StatusOK
	if err != nil {
		f := failureOf(err)
		answer, status = f, f.status()
		h.opts.Logger.Debug("registry request refused", "path", r.URL.EscapedPath(), "remote", r.RemoteAddr, "error", err)
	}
	if status == http.StatusUnauthorized {
		w.Header()["Www-Authenticate"] = h.opts.Authenticator.Schemes()
		if r.Header.Get("Geminga-Forward") != "" { // the console: a browser would answer Basic with a dialog of its own
			w.Header().Set("Www-Authenticate", "Bearer")
		}
	}
	c.audit(status, answer, err)
	h.metrics.answered(ctx, status)
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = writeAnswer(w, answer) // the client has gone
}

func writeAnswer(w io.Writer, answer any) (err error) {
	switch answer := answer.(type) {
	case text:
		_, err = fmt.Fprint(w, answer)
	case schemaList:
		fmt.Fprint(w, "[")
		for i := 0; i < len(answer) && err == nil; i++ {
			if i > 0 {
				fmt.Fprint(w, ",")
			}
			err = writeAnswer(w, answer[i])
		}
		fmt.Fprint(w, "]")
	default:
		body, _ := json.Marshal(answer) // texts, numbers and JSON that has been checked
		_, err = w.Write(body)
	}
	return err
}

func (c *call) serve() (any, error) {
	if err := c.identify(); err != nil {
		return nil, err
	}
	parts, err := c.cutContext(segments(c.request.URL.EscapedPath()))
	if err != nil {
		return nil, err
	}
	r, values, err := routeOf(c.request.Method, parts)
	if err != nil {
		return nil, err
	}
	c.values = values
	switch name, named := values["subject"]; {
	case strings.HasPrefix(r.path, "config") || strings.HasPrefix(r.path, "mode"):
		c.subject, err = subjects.ParseScope(c.qualify(name))
		if _, local := subjects.SplitContext(c.subject); local == "" && r.need == authz.AlterConfigs {
			r.need = authz.Superuser // the settings of a context, as those of the registry, are for many teams
		}
	case named:
		c.subject, err = subjects.ParseSubject(c.qualify(name))
	}
	if err != nil {
		return nil, err
	}
	if err := c.authorize(r.need, c.subject); err != nil {
		return nil, err
	}
	return r.serve(c)
}

// cutContext removes /contexts/{context} from the start of a path. With that as their base URL, clients need not know of contexts.
func (c *call) cutContext(parts []string) (_ []string, err error) {
	if len(parts) < 3 || parts[0] != "contexts" {
		return parts, nil
	}
	name, _ := url.PathUnescape(parts[1]) // EscapedPath is well-formed
	c.context, err = subjects.ParseScope(":." + strings.TrimPrefix(strings.Trim(name, ":"), ".") + ":")
	return parts[2:], err
}

// identify also takes a token as the password of basic authentication, which is all that many clients have.
func (c *call) identify() (err error) {
	r := c.request
	if err := c.Origins.Check(r); err != nil || c.Authenticator == nil {
		return err
	}
	_, password, _ := r.BasicAuth()
	if token := strings.TrimPrefix(password, "token:"); strings.HasPrefix(token, "eyJ") && strings.Count(token, ".") == 2 {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	c.identity, err = c.Authenticator.Request(r)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnauthenticated, err)
	}
	return nil
}
