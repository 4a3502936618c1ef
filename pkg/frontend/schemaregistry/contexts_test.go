package schemaregistry

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
)

func TestContexts(t *testing.T) {
	runScript(t, `
		GET /v1/metadata/id -> 200 "kafka-cluster":"id"
		GET /v1/metadata/version -> 200 "version":"1.2.3"
		POST /subjects/s/versions {INT} -> 200 "version":1,"id":1,
		POST /subjects/:.a:s/versions {TEXT} -> 200 "subject":":.a:s","version":1,"id":2,
		POST /contexts/.a/subjects/s {TEXT} -> 200 "subject":":.a:s","version":1,"id":2,
		POST /contexts/.a/subjects/s/versions {INT} -> 40901
		POST /subjects/:.a%20b:s/versions {INT} -> 42208
		POST /subjects/:.a:/versions {INT} -> 42208
		GET /contexts -> 200 [".",".a"]
		GET /subjects -> 200 [":.a:s","s"]
		GET /subjects?subjectPrefix=s -> 200 ["s"]
		GET /subjects?subjectPrefix=:.: -> 200 ["s"]
		GET /subjects?subjectPrefix=:*:s -> 200 [":.a:s","s"]
		GET /subjects?subjectPrefix=:.a: -> 200 [":.a:s"]
		GET /contexts/.a/subjects -> 200 [":.a:s"]
		GET /contexts/./subjects/s/versions/1 -> 200 "id":1,
		GET /contexts/.a/schemas/ids/2/versions -> 200 [{"subject":":.a:s","version":1}]
		GET /contexts/.a/schemas/ids/1 -> 40403
		PUT /contexts/.a/config {"compatibility":"NONE"} -> 200
		GET /config/:.a: -> 200 NONE
		GET /config -> 200 BACKWARD
		GET /contexts/.b/config -> 200 BACKWARD
		POST /contexts/.a/subjects/s/versions {INT} -> 200 "version":2,"id":1,
		PUT /mode/:.a {"mode":"READONLY"} -> 200
		POST /subjects/:.a:t/versions {INT} -> 42205
		POST /subjects/t/versions {INT} -> 200
		DELETE /mode/:.a: -> 200
		DELETE /contexts/.a/subjects/s -> 200 [1,2]
		DELETE /contexts/.a/subjects/s?permanent=true -> 200 [1,2]
		GET /contexts -> 200 ["."]
		GET /schemas/ids/1 -> 200 int`)
}

func TestOneImportedIDInSeveralContexts(t *testing.T) {
	runScript(t, `
		PUT /mode {"mode":"IMPORT"} -> 200
		POST /subjects/s/versions {INT,"id":7,"version":1} -> 200 "id":7,
		POST /subjects/:.a:s/versions {TEXT,"id":7,"version":3} -> 200 "version":3,"id":7,
		POST /subjects/:.a:s/versions {TEXT,"id":7,"version":3} -> 200 "version":3,"id":7,
		POST /subjects/:.a:only/versions {TEXT,"id":7} -> 200 "version":1,"id":7,
		POST /subjects/:.a:other/versions {LONG,"id":7} -> 42205 belongs to another schema
		POST /subjects/:.a:s/versions {LONG,"id":8,"version":3} -> 42205 has the id 7
		POST /subjects/:.b:s/versions {INT,"id":9} -> 200 "id":9,
		POST /subjects/:.a:ref/versions {INT,"id":8,"references":[{"name":"n","subject":"s","version":3},{"name":"m","subject":":.:s","version":1}]} -> 200
		PUT /mode {"mode":"READWRITE"} -> 200
		GET /schemas/ids/=7 -> 200 int
		GET /schemas/ids/=7?subject=s -> 200 int
		GET /schemas/ids/=7?subject=:.a:s -> 200 string
		GET /schemas/ids/=7?subject=only -> 200 string
		GET /contexts/.a/schemas/ids/=7 -> 200 "id":7,
		GET /contexts/.a/schemas/ids/=7/subjects -> 200 [":.a:only",":.a:s"]
		GET /contexts/.b/schemas/ids/=7 -> 40403
		GET /schemas/ids/=9 -> 40403
		POST /contexts/.a/subjects/s/versions {TEXT} -> 200 "version":3,"id":7,
		GET /contexts/.a/schemas/ids/=8 -> 200 "subject":"s","version":3},{"name":"m","subject":":.:s","version":1}
		GET /subjects/:.a:s/versions/3/referencedby -> 200 [8]
		POST /subjects/:.a:new/versions {INT} -> 200 "id":1,
		GET /contexts/.a/schemas/ids/1 -> 200 int`)
}

func TestAContextWaitsForOlderBrokers(t *testing.T) {
	s := start(t, func(o *brokertest.Options) {
		o.Schemas.Registry.OlderBrokers = func() []string { return []string{"old:8080"} }
	})
	s.register("s", subjects.Avro, `"int"`)
	s.wants(42205, "POST", "/subjects/:.a:s/versions", body("", `"int"`))
	s.wants(42205, "PUT", "/config/:.a:", `{"compatibility":"NONE"}`)
}

func TestARecordIsReadByTheIDOfItsContext(t *testing.T) {
	s := start(t)
	inDefault, inContext := record("R", "a:int"), record("R", "a:long", `b:string="none"`)
	s.wants(200, "PUT", "/mode", `{"mode":"IMPORT"}`)
	for subject, text := range map[string]string{"other-value": inDefault, ":.a:t-value": inContext} {
		s.wants(200, "POST", "/subjects/"+subject+"/versions", `{"id":7,`+body("", text)[1:])
	}
	written := describedIn(s.wants(200, "GET", "/subjects/:.a:t-value/versions/1", ""))
	expect(t, "the record", s.pulsarReads(avroOf(inContext), marked(written, `{"a":1,"b":"x"}`)), `{"a":1,"b":"x"}`)
}

func TestSubjectsHaveACLs(t *testing.T) {
	s := start(t, func(o *brokertest.Options) {
		o.Authenticator = must(auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}}))
		o.Authorization = authz.Rules{Enabled: true, Superusers: []string{"root"}}
	})
	s.editNamespace(func(p *policy.Policies) { p.Permissions.Roles = policy.Map[[]string]{"producer": {"produce"}} })
	err := s.Catalog.Access.CreateACLs(t.Context(), authtest.ACLs(t,
		"allow shop all subject shop/…", "allow shop write subject com.acme.Order", "allow shop write subject :.test:…",
		"deny producer write subject shop/…", "deny intern read subject shop/money.proto", "allow any all subject *"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(`shop POST shop/money.proto 200
		shop POST com.acme.Order 200
		shop DELETE com.acme.Order 40301
		shop POST com.acme.Other 40301
		shop POST :.test:orders-value 200
		shop POST shop/eu/orders-value 40301
		any POST orders-value 40301
		producer POST shop/tax.proto 40301
		producer POST com.acme.Other 200
		producer GET shop/money.proto 200
		intern GET shop/money.proto 40301
		intern GET com.acme.Order 200
		shop DELETE shop/money.proto 200`) {
		f := strings.Fields(line)
		path := "/subjects/" + url.PathEscape(f[2]) + "/versions"
		if f[1] == "DELETE" {
			path += "/1"
		}
		s.role = f[0]
		code, _ := s.call(f[1], path, body("", `"int"`))
		expect(t, line, fmt.Sprint(code), f[3])
		s.role = "intern"
		if list := s.wants(200, "GET", "/subjects", ""); strings.Contains(list, "money") {
			t.Errorf("the intern sees %s", list)
		}
	}
	s.role = "shop"
	s.wants(40301, "PUT", "/config/:.test:", `{"compatibility":"NONE"}`)
	s.wants(40301, "PUT", "/config/:.:", `{"compatibility":"NONE"}`)
	for _, line := range []string{"deny a write subject orders-value", "deny a describe subject s", "deny a read subject :.:s"} {
		if err := s.Catalog.Access.CreateACLs(t.Context(), authtest.ACLs(t, line)); err == nil {
			t.Errorf("%q is accepted, and would cover nothing", line)
		}
	}
}
