package schemaregistry

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
)

// site is one broker with its registry.
type site struct {
	*brokertest.Broker
	t       *testing.T
	cluster *bookietest.Cluster
	bridge  *schemabridge.Bridge
	handler *Handler
	marker  *schemabridge.Marker // of the topic t
	role    string
}

var defaultNamespace = naming.NamespaceName{Tenant: "public", Namespace: "default"}

func start(t *testing.T, change ...func(*brokertest.Options)) *site {
	return (&site{t: t, cluster: bookietest.New(bookietest.Options{})}).another(change...)
}

// another starts a broker of the same cluster.
func (s site) another(change ...func(*brokertest.Options)) *site {
	enable := func(o *brokertest.Options) {
		o.Schemas.Registry = schemabridge.Options{Enabled: true, Namespace: defaultNamespace}
	}
	s.Broker = brokertest.StartOn(s.t, s.cluster, append([]func(*brokertest.Options){enable}, change...)...)
	s.bridge = s.Catalog.Schemas.Bridge
	s.marker = s.bridge.NewMarker(topic)
	s.handler = must(New(Options{
		Bridge: s.bridge, Authenticator: s.Options.Authenticator, Authorizer: s.Catalog.Authorizer,
		Logger: slog.New(slog.DiscardHandler), ClusterID: func(context.Context) string { return "id" }, Version: "1.2.3",
	}))
	return &s
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// call returns 200 or the error's code.
func (s *site) call(method, path, body string) (code int, answer string) {
	r := httptest.NewRequestWithContext(s.t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	w := httptest.NewRecorder()
	if s.role != "" {
		r.Header.Set("Authorization", "Bearer "+s.role)
	}
	s.handler.ServeHTTP(w, r)
	var f failure
	if w.Code != 200 && (json.Unmarshal(w.Body.Bytes(), &f) != nil || f.status() != w.Code || f.Message == "") {
		s.t.Errorf("%s %s: status %d with %s", method, path, w.Code, w.Body)
	}
	return cmp.Or(f.Code, w.Code), w.Body.String()
}

func (s *site) wants(code int, method, path, body string) string {
	s.t.Helper()
	got, answer := s.call(method, path, body)
	if got != code {
		s.t.Errorf("%s %s %.200s: got %.500s, want %d", method, path, body, answer, code)
	}
	return answer
}

func (s *site) shows(path, want string) {
	s.t.Helper()
	expect(s.t, path, s.wants(200, "GET", path, ""), want)
}

func body(kind, text string, references ...subjects.Reference) string {
	return string(must(json.Marshal(subjects.Content{Type: kind, Text: text, References: references})))
}

func describedIn(answer string) (d described) {
	json.Unmarshal([]byte(answer), &d)
	return d
}

func (s *site) register(subject, kind, text string, references ...subjects.Reference) described {
	s.t.Helper()
	return describedIn(s.wants(200, "POST", "/subjects/"+url.PathEscape(subject)+"/versions", body(kind, text, references...)))
}

// record takes fields as name:type or name:type=default.
func record(name string, fields ...string) string {
	var all []string
	for _, field := range fields {
		name, rest, _ := strings.Cut(field, ":")
		kind, value, hasDefault := strings.Cut(rest, "=")
		if !strings.ContainsAny(kind, "{[") {
			kind = `"` + kind + `"`
		}
		if hasDefault {
			kind += `,"default":` + value
		}
		all = append(all, `{"name":"`+name+`","type":`+kind+`}`)
	}
	return `{"type":"record","name":"` + name + `","fields":[` + strings.Join(all, ",") + `]}`
}

const proto3 = `syntax = "proto3"; package shop; `

func (s *site) editNamespace(edit func(*policy.Policies)) {
	if err := s.Services().Policies.EditNamespacePolicies(s.t.Context(), defaultNamespace, edit); err != nil {
		s.t.Fatal(err)
	}
}
