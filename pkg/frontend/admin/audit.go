package admin

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"geminga/pkg/broker/scalable"
	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/security/auth"
)

// audited logs one line for each request that may change something, and for each that is denied.
func (h *handler) audited(row route) http.HandlerFunc {
	// Only bodies that say who may do what are logged: others can hold credentials.
	showBody := strings.Contains(strings.ToLower(row.path), "permissions") || strings.HasSuffix(row.path, "/subscriptionAuthMode") ||
		row.path == pathAdmin+"/tenants/{tenant}" || strings.HasPrefix(row.path, pathACLs) || row.path == pathQuotas
	frequent := slices.Contains([]string{ // brokers make many of these calls
		txncoordinator.CallsPath, scalable.CallsPath, pathShareMember, pathDeadLetters + pathTopicName,
	}, row.path)
	return func(w http.ResponseWriter, r *http.Request) {
		var body bytes.Buffer
		if showBody {
			r.Body = io.NopCloser(io.TeeReader(r.Body, &body))
		}
		answer := &statusRecorder{ResponseWriter: w}
		row.serve(answer, r)
		changes := row.changes(r) && !frequent
		if answer.status == http.StatusTemporaryRedirect || !changes && answer.status != http.StatusForbidden {
			return
		}
		id := auth.FromContext(r.Context())
		line := []any{
			"role", id.Role, "remote", r.RemoteAddr, "method", r.Method, "path", loggedPath(r), "status",
			cmp.Or(answer.status, http.StatusOK),
		}
		for _, field := range [][2]string{{"originalRole", id.Original}, {"query", loggedQuery(r)}, {"body", body.String()}} {
			if field[1] != "" {
				line = append(line, field[0], field[1])
			}
		}
		h.opts.Logger.Info("Audit", line...)
	}
}

// loggedPath leaves out the value of a setting or a property, which may be a secret.
func loggedPath(r *http.Request) string {
	if strings.HasSuffix(r.Pattern, "/{value}") {
		return path.Dir(r.URL.EscapedPath()) + "/***"
	}
	return r.URL.EscapedPath()
}

func loggedQuery(r *http.Request) string {
	query := r.URL.Query()
	query.Del("token")
	query.Del("access_token")
	return query.Encode()
}

type statusRecorder struct {
	http.ResponseWriter
	status int
}

func (s *statusRecorder) WriteHeader(status int) {
	s.status = status
	s.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (s *statusRecorder) Unwrap() http.ResponseWriter { return s.ResponseWriter }
