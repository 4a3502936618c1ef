package kafka

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	"geminga/integration/internal/testkit"
)

// ask sends a request such as "GET /subjects" to the registry, and checks the status.
func (s *side) ask(status int, request string, body map[string]any) string {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	text, _ := json.Marshal(body)
	req := testkit.Must[*http.Request](s.t)(http.NewRequestWithContext(s.ctx(), method, s.registry+path,
		strings.NewReader(strings.TrimPrefix(string(text), "null"))))
	req.Header.Set("Content-Type", "application/json")
	req.Close = true // the broker may be killed before the next one
	resp := testkit.Must[*http.Response](s.t)(http.DefaultClient.Do(req))
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != status {
		s.t.Fatalf("%s: %s %s", request, resp.Status, answer)
	}
	return string(answer)
}

func (s *side) register(status int, subject, avro string) string {
	s.t.Helper()
	return s.ask(status, "POST /subjects/"+subject+"/versions", map[string]any{"schema": avro})
}

// setSchemas leaves holes in ids and versions, a softly deleted version, a shared id, and a reference to a later subject.
func (s *side) setSchemas() {
	s.ask(200, "PUT /config", map[string]any{"compatibility": "FULL"})
	s.ask(200, "PUT /config/orders-key", map[string]any{"compatibility": "NONE"})
	for _, avro := range []string{`"int"`, `"long"`, `"string"`} {
		s.register(200, "orders-key", avro)
	}
	s.register(200, "other-key", `"string"`)
	for _, version := range []string{"1", "1?permanent=true", "2"} {
		s.ask(200, "DELETE /subjects/orders-key/versions/"+version, nil)
	}
	s.ask(200, "POST /subjects/types%2Fmoney.proto/versions", map[string]any{
		"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message Money { int64 cents = 1; }`,
	})
	s.ask(200, "POST /subjects/orders-value/versions", map[string]any{
		"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; import "types/money.proto"; message Order { Money price = 1; }`,
		"references": []any{map[string]any{"name": "types/money.proto", "subject": "types/money.proto", "version": 1}},
	})
}

func (s *side) hasSchemasOf(old *side) {
	s.t.Helper()
	for _, path := range []string{"/schemas", "/schemas?deleted=true", "/config", "/config/orders-key", "/mode"} {
		if got, want := s.ask(200, "GET "+path, nil), old.ask(200, "GET "+path, nil); got != want {
			s.t.Errorf("%s is\n%s\nwant\n%s", path, got, want)
		}
	}
}

func (p pair) oneIDIsTwoSchemas() {
	for s, avro := range map[*side]string{p.old: `"float"`, p.fresh: `"double"`} {
		subject := strings.Trim(avro, `"`)
		s.ask(200, "PUT /mode/"+subject, map[string]any{"mode": "IMPORT"})
		s.ask(200, "POST /subjects/"+subject+"/versions", map[string]any{"schema": avro, "id": 7})
	}
	p.migrate("plan --exclude '*'", 6, "another schema under this version or id")
	p.migrate("plan --exclude '*' --skip schemas", 0)
}

// planTriesEachSchema reads a registry with a schema that is too large, and one whose reference is gone.
func (p pair) planTriesEachSchema() {
	const all = `[
		{"subject": "good", "version": 1, "id": 101, "schema": "{\"type\": \"fixed\", \"name\": \"F\", \"size\": 1}"},
		{"subject": "refers", "version": 1, "id": 102, "schema": "[\"F\"]", "references": [{"name": "F", "subject": "good", "version": 1}]},
		{"subject": "huge", "version": 1, "id": 103, "schema": "%s"},
		{"subject": "lost", "version": 1, "id": 104, "schema": "[\"F\", \"G\"]",
			"references": [{"name": "F", "subject": "good", "version": 1}, {"name": "G", "subject": "gone", "version": 1}]}]`
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/config":
			fmt.Fprint(w, "{}")
		case "/schemas":
			fmt.Fprintf(w, all, strings.Repeat("x", 1<<20+1))
		default:
			http.NotFound(w, r)
		}
	}))
	defer registry.Close()
	p.migrate("plan --exclude '*' --from-registry "+registry.URL, 0, "would refuse a schema. (huge version 1: ",
		"lost version 1: it refers to a version that does not exist: gone version 1)")
	p.fresh.ask(404, "GET /subjects/good/versions", nil)
}

// contextsKeepTheirIDs copies an id that stands for two schemas, and a reference to a later subject of the same context.
func (p pair) contextsKeepTheirIDs() {
	for _, subject := range []string{"plain", ":.test:z", ":.test:a"} {
		p.old.ask(200, "PUT /mode/"+subject, map[string]any{"mode": "IMPORT"})
	}
	p.old.ask(200, "POST /subjects/plain/versions", map[string]any{"id": 50, "schema": `"boolean"`})
	p.old.ask(200, "POST /subjects/:.test:z/versions", map[string]any{"id": 50, "schema": `{"type":"fixed","name":"Z","size":1}`})
	p.old.ask(200, "POST /subjects/:.test:a/versions", map[string]any{
		"id": 51, "schema": `["Z"]`, "references": []any{map[string]any{"name": "Z", "subject": "z", "version": 1}},
	})
	p.old.ask(200, "PUT /config/:.test:", map[string]any{"compatibility": "FORWARD"})
	p.migrate("copy --exclude '*'", 0)
	p.migrate("plan --exclude '*'", 0)
	for _, path := range []string{"/schemas/ids/50", "/contexts/.test/schemas/ids/50", "/subjects/:.test:a/versions/1", "/config/:.test:"} {
		p.fresh.hasSameAnswer(p.old, path)
	}
}
