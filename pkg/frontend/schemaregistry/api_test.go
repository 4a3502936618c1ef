package schemaregistry

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
)

var chosenID = regexp.MustCompile(`\b1\d{9}\b`)

// runScript takes lines of "METHOD PATH [BODY] -> CODE [part of the answer]". Two brokers take turns. The ids that the
// registry chooses stand there as 1, 2 and so on, in the order in which it has first answered them.
func runScript(t *testing.T, script string) {
	t.Helper()
	first := start(t)
	brokers := []*site{first, first.another()}
	script = strings.NewReplacer("INT", `"schema":"\"int\""`, "LONG", `"schema":"\"long\""`, "TEXT", `"schema":"\"string\""`).
		Replace(script)
	var ids []string
	for i, line := range strings.Split(strings.TrimSpace(script), "\n") {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		words := append(strings.SplitN(request, " ", 3), "")
		wantCode, wantPart, _ := strings.Cut(want, " ")
		for n, id := range ids {
			words[1] = strings.Replace(words[1], fmt.Sprint("/ids/", n+1), "/ids/="+id, 1)
		}
		code, answer := brokers[i%2].call(words[0], strings.Replace(words[1], "/ids/=", "/ids/", 1), words[2])
		answer = chosenID.ReplaceAllStringFunc(answer, func(id string) string {
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
			return fmt.Sprint(slices.Index(ids, id) + 1)
		})
		if fmt.Sprint(code) != wantCode || !strings.Contains(answer, wantPart) {
			t.Errorf("%s: got %s", line, answer)
		}
	}
}

func TestVersionsAndIDs(t *testing.T) {
	runScript(t, `
		GET /subjects -> 200 []
		GET /associations/resources/-/t -> 404
		PATCH /subjects -> 405
		POST /compatibility/subjects/s/versions/latest {INT} -> 200 "is_compatible":true
		POST /subjects/s {INT} -> 40401
		POST /subjects/s/versions {INT} -> 200 "version":1,"id":1,
		POST /subjects/s/versions/ {"schema":" {\"type\": \"int\"}"} -> 200 "version":1,"id":1,
		POST /subjects/a%2Fb%25.proto/versions {INT} -> 200 "subject":"a/b%.proto","version":1,"id":1,
		POST /subjects/s/versions {TEXT} -> 40901 int cannot be read as string
		POST /compatibility/subjects/s/versions?verbose=true {TEXT} -> 200 "is_compatible":false,"messages":["the
		POST /compatibility/subjects/s/versions/7 {TEXT} -> 40402
		POST /subjects/s {LONG} -> 40403
		POST /subjects/s/versions {LONG} -> 200 "version":2,"id":2,
		POST /subjects/s/versions {INT} -> 200 "version":1,"id":1,
		POST /subjects/s/versions {LONG,"metadata":{"properties":{"k":"v"}}} -> 200 "version":3,"id":3,
		GET /subjects/s/metadata?key=k&value=v -> 200 "version":3
		GET /subjects/s/metadata?key=k&value=w -> 40403
		GET /subjects/:.:s/versions -> 200 [1,2,3]
		GET /subjects/s/versions?offset=1&limit=1 -> 200 [2]
		GET /subjects/s/versions/-1 -> 200 "version":3
		GET /subjects/s/versions/2/schema -> 200 "long"
		GET /subjects/s/versions/0 -> 42202
		GET /subjects/s/versions/4 -> 40402
		GET /subjects/:.other:s/versions -> 40401
		GET /schemas/ids/1?subject=:.other:s -> 40403
		GET /schemas/ids/1/subjects -> 200 ["a/b%.proto","s"]
		GET /schemas/ids/2/versions -> 200 [{"subject":"s","version":2}]
		GET /schemas/ids/4 -> 40403
		GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db32 -> 200 "id":1,
		GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db33 -> 40403
		GET /schemas?subjectPrefix=:*:s&latestOnly=true -> 200 [{"subject":"s","version":3,
		POST /subjects/s/versions {"schema": -> 400
		POST /subjects/s/versions {} -> 42201
		POST /subjects/s/versions {INT,"schemaType":"XML"} -> 42201`)
}

func TestDeleting(t *testing.T) {
	runScript(t, `
		POST /subjects/s/versions {INT} -> 200
		POST /subjects/s/versions {LONG} -> 200
		POST /subjects/twin/versions {LONG} -> 200
		PUT /config/s {"compatibility":"none"} -> 200
		POST /subjects/user/versions {TEXT,"references":[{"name":"x","subject":"s","version":3}]} -> 42201
		POST /subjects/user/versions {TEXT,"references":[{"name":"x","subject":"s","version":1}]} -> 200 "id":3,
		GET /subjects/s/versions/1/referencedby -> 200 [3]
		DELETE /subjects/s -> 42206
		DELETE /subjects/s/versions/2?permanent=true -> 40407
		DELETE /subjects/s/versions/latest -> 200 2
		DELETE /subjects/s/versions/2 -> 40406
		GET /subjects/s/versions/2 -> 40402
		GET /subjects/s/versions/2?deleted=true -> 200 "deleted":true
		POST /subjects/s/versions {LONG} -> 200 "version":3,"id":2,
		DELETE /subjects/user?permanent=true -> 40405
		DELETE /subjects/user -> 200 [1]
		DELETE /subjects/user -> 40404
		GET /schemas/ids/3 -> 200
		GET /subjects?deletedOnly=true -> 200 ["user"]
		DELETE /subjects/s -> 200 [1,3]
		GET /config/s -> 40408
		DELETE /subjects/s?permanent=true -> 42206
		DELETE /subjects/user?permanent=true -> 200 [1]
		DELETE /subjects/s?permanent=true -> 200 [1,3]
		GET /subjects?deleted=true -> 200 ["twin"]
		GET /schemas/ids/1 -> 40403
		GET /schemas/ids/2 -> 200
		POST /subjects/s/versions {INT} -> 200 "version":1,"id":1,`)
}

func TestModesAndLevels(t *testing.T) {
	runScript(t, `
		GET /config -> 200 {"compatibilityLevel":"BACKWARD"}
		PUT /config {"compatibility":"SIDEWAYS"} -> 42203
		PUT /config {"compatibilityGroup":"major"} -> 42203
		PUT /mode {"mode":"OPEN"} -> 42204
		GET /mode/s -> 40409
		POST /subjects/s/versions {INT,"id":70} -> 42205
		PUT /mode {"mode":"IMPORT"} -> 200
		POST /subjects/s/versions {INT} -> 42205
		POST /subjects/s/versions {"schema":"{\"type\": \"int\"}","id":70,"version":5} -> 200 "schema":"{\"type\": \"int\"}"
		POST /subjects/s/versions {INT,"id":70,"version":5} -> 200
		POST /subjects/s/versions {TEXT,"id":70} -> 42205 another schema
		POST /subjects/s/versions {TEXT,"id":9,"version":5} -> 42205 has the id 70
		POST /subjects/s/versions {TEXT,"id":9,"version":2,"guid":"11111111-2222-3333-4444-555555555555"} -> 200
		POST /subjects/s/versions {LONG,"id":8,"guid":"11111111-2222-3333-4444-555555555555"} -> 42205
		GET /schemas/guids/11111111-2222-3333-4444-555555555555 -> 200 "id":9,
		PUT /mode {"mode":"READONLY"} -> 200
		POST /subjects/s/versions {INT} -> 200 "id":70,
		POST /subjects/s/versions {LONG} -> 42205
		DELETE /subjects/s -> 42205
		PUT /mode/s {"mode":"IMPORT"} -> 42205
		PUT /mode/s?force=true {"mode":"IMPORT"} -> 200
		PUT /mode/s {"mode":"READWRITE"} -> 200
		PUT /config/s {"compatibility":"BACKWARD_TRANSITIVE"} -> 200
		POST /subjects/s/versions {LONG} -> 40901 version 2
		PUT /config/s {"compatibility":"FULL"} -> 200
		POST /subjects/s/versions {LONG} -> 40901 cannot read what it writes
		DELETE /config/s -> 200 FULL
		GET /config/s?defaultToGlobal=true -> 200 BACKWARD
		POST /subjects/s/versions {LONG} -> 200 "version":6,"id":1,`)
}

func TestBrokersAgreeWhileCommitsGetNoAnswer(t *testing.T) {
	first := start(t)
	first.cluster.UnknownNext(bookietest.Commit, 5)
	var ids [3][12]int32
	var all sync.WaitGroup
	for b, s := range []*site{first, first.another(), first.another()} {
		for i := range ids[b] {
			all.Go(func() { ids[b][i] = s.register("t-value", "", record("R", fmt.Sprintf("f%d:int=0", i))).ID })
		}
	}
	all.Wait()
	expect(t, "the ids are the same", ids[0] == ids[1] && ids[1] == ids[2], true)
	first.cluster.UnknownNext(bookietest.Commit, 1)
	first.wants(200, "DELETE", "/subjects/t-value/versions/latest", "")
	first.shows("/subjects/t-value/versions", "[1,2,3,4,5,6,7,8,9,10,11]")
	expect(t, "schemas", first.bridge.Subjects.Cached().Size.Schemas, 12)
}

func TestAnIDMeansTheSameInEveryCluster(t *testing.T) {
	east, west := start(t), start(t)
	west.register("first", "", point3)
	expect(t, "one schema", east.register("a", "", point).ID, west.register("b", "", point).ID)
	expect(t, "the id that stored records have", east.register("int", "", `"int"`).ID, 1254765322)
	east.register("inner", "", point)
	west.register("inner", "", point3)
	outer := func(s *site) int32 {
		return s.register("outer", "", `["null","P"]`, subjects.Reference{Name: "P", Subject: "inner", Version: 1}).ID
	}
	expect(t, "one text with other references has one id", outer(east) == outer(west), false)
}

func TestClientsStartWithoutTheMetadata(t *testing.T) {
	s := start(t)
	id := s.register("t-value", "", `"int"`).ID
	s.cluster.FailNext(bookietest.Get, 1000, ledger.ErrUnknown)
	expect(t, "the known id", s.register("t-value", "", `"int"`).ID, id)
	s.wants(200, "GET", fmt.Sprint("/schemas/ids/", id), "")
	s.wants(200, "GET", "/subjects/t-value/versions/latest", "")
	s.wants(codeUnavailable, "GET", "/schemas/ids/2", "")
	s.wants(codeUnavailable, "GET", "/subjects/other/versions/latest", "")
}

func TestEachRouteAsEachRole(t *testing.T) {
	s := start(t, func(o *brokertest.Options) {
		o.Authenticator = must(auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}}))
		o.Authorization = authz.Rules{Enabled: true, Superusers: []string{"root"}}
	})
	expect(t, "admins", s.Catalog.Tenants.UpdateTenant(t.Context(), "public", []byte(`{"adminRoles":["admin"]}`)), nil)
	s.editNamespace(func(p *policy.Policies) {
		p.Permissions.Roles = policy.Map[[]string]{"producer": {"produce"}, "consumer": {"consume"}}
	})
	roles := []string{"", "stranger", "consumer", "producer", "admin", "root"}
	for n, r := range routeTable {
		least, ofSubject := "stranger", strings.Contains(r.path, "{subject}")
		switch changes := r.method == "PUT" || r.method == "DELETE"; {
		case changes && !ofSubject:
			least = "root"
		case changes:
			least = "admin"
		case r.method == "POST" && r.path == "subjects/{subject}/versions":
			least = "producer"
		case ofSubject:
			least = "consumer"
		}
		allowed := false
		for _, role := range roles {
			s.role, allowed = "root", allowed || role == least
			subject, request := fmt.Sprint("secret", n, role, "-value"), body("", `"int"`)
			known := s.register(subject, "", `"int"`)
			for _, setting := range [][2]string{{"config", `{"compatibility":"NONE"}`}, {"mode", `{"mode":"READWRITE"}`}} {
				s.wants(200, "PUT", "/"+setting[0]+"/"+subject, setting[1])
				if strings.HasPrefix(r.path, setting[0]) {
					request = setting[1]
				}
			}
			if least == "producer" {
				request = body("", `"long"`)
			}
			path := strings.NewReplacer("{subject}", subject, "{version}", "1", "{id}", fmt.Sprint(known.ID),
				"{guid}", known.GUID.String()).Replace(r.path)
			s.role = role
			code, answer := s.call(r.method, "/"+path, request)
			want := map[bool]int{true: 200, false: 40301}[allowed]
			if role == "" {
				want = 40101
			}
			if code != want || role == "stranger" && allowed && strings.Contains(answer, "secret") {
				t.Errorf("%s /%s as %q: got %.200s, want %d", r.method, path, role, answer, want)
			}
		}
	}

	s.register("shared", "", `"int"`)
	s.register("acme/shop/t-value", "", `"int"`)
	s.wants(200, "PUT", "/mode/moved-value", `{"mode":"IMPORT"}`)
	s.role = "admin"
	s.wants(40301, "POST", "/subjects/moved-value/versions", `{"schema":"\"null\"","id":99}`)
	s.wants(40301, "DELETE", "/subjects/acme%2Fshop%2Ft-value", "")
	s.wants(40301, "POST", "/subjects/own/versions", body("", `"int"`, subjects.Reference{Subject: "acme/shop/t-value", Version: 1}))
	s.role = "stranger"
	s.register("shared", "", `"int"`)
	s.wants(40301, "POST", "/subjects/shared/versions", body("", `"long"`))
	s.shows("/subjects", `["shared"]`)
}
