package admin

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"geminga/pkg/testkit/authtest"
)

func (g *guardedPort) addACLs(lines ...string) {
	body, _ := json.Marshal(authtest.ACLs(g.t, lines...))
	g.run("200 root POST " + pathACLs + " " + string(body))
}

func TestNoRouteLeadsRoundADenial(t *testing.T) {
	g := newGuardedPort(t)
	g.addACLs("deny admin all topic acme/n/t")
	names := strings.NewReplacer(anyDomain, "persistent", "{tenant}", "acme", "{namespace}", "n", "{topic}", "t")
	others := regexp.MustCompile(`\{\w+\}|\*`)
	for _, s := range allRoutes() {
		for _, r := range s.routes {
			changesAll := strings.HasPrefix(r.path, pathNamespace+"/") && r.method != "GET" ||
				strings.Contains(r.path, "{tenant}") && r.method == "DELETE"
			ofCode := strings.HasPrefix(r.path, pathV3) && !strings.Contains(r.path, "{topic}") // TestWhoReachesTheWorker has those
			if r.needs == anybody || ofCode || !changesAll && !strings.Contains(r.path, "{topic}") {
				continue
			}
			w := g.call("admin", strings.Replace(r.method, "*", "PATCH", 1), others.ReplaceAllString(names.Replace(r.path), "1"), "")
			if w.Code != http.StatusForbidden {
				t.Errorf("%s %s: %d", r.method, r.path, w.Code)
			}
		}
	}
	g.run(`
		204 admin PUT $T/u
		200 admin GET $T
		204 admin PUT $A/namespaces/acme/m
		204 admin POST $A/namespaces/acme/m/clearBacklog`)
}

func TestWhatACLsAllowByREST(t *testing.T) {
	g := newGuardedPort(t)
	g.addACLs("allow app all topic acme/n/t…", "allow app read group mine", "allow reader read topic acme/n/* 192.0.2.1",
		"allow reader read group *", "deny consumer read group mine")
	g.run(`
		200 app GET $T/t/stats
		204 app PUT $T/t/subscription/mine
		403 app PUT $T/t/subscription/theirs
		403 app POST $T/t/all_subscription/expireMessages/1
		403 app POST $T/t/permissions/friend ["consume"]
		403 app POST $T/t/replication ["elsewhere"]
		403 app GET $T
		200 reader GET $T
		403 reader PUT $T/new/subscription/s
		403 reader GET $T/new/partitions?checkAllowAutoCreation=true
		403 reader DELETE $T/t/subscription/__compaction
		403 consumer POST $N/clearBacklog
		403 consumer POST $N/unsubscribe/mine
		204 app DELETE $T/t?force=true`)
}

func TestACLsOutliveTheirTopicButNotTheirTenant(t *testing.T) {
	g := newGuardedPort(t)
	g.addACLs("allow a read topic acme/n/t", "allow a read topic acme/…", "allow a read topic acme…", "allow a read topic acme2/n/t")
	left := func() int { return strings.Count(g.call("root", "GET", pathACLs, "").Body.String(), "User:a") }
	g.run("204 admin DELETE $T/t\n204 admin DELETE $N")
	before := left()
	g.run("204 admin DELETE $A/tenants/acme")
	if before != 4 || left() != 2 {
		t.Errorf("%d ACLs, and then %d", before, left())
	}
}

func TestBadInputAboutAccess(t *testing.T) {
	g := newGuardedPort(t)
	g.run(strings.ReplaceAll(`
		400 root POST $O/acls [{"resourceType":"topic","name":"t","principal":"alice","operation":"read","permission":"deny"}]
		400 root POST $O/acls [{"resourceType":"topic","name":"t","principal":"User:a","operation":"read","permission":"allow","hosts":"::1"}]
		400 root POST $O/acls/delete [{}]
		400 root GET $O/acls?role=a
		400 root GET $O/acls/check?role=a&resourceType=group&operation=write
		200 consumer GET $O/acls/check?resourceType=topic&operation=read&name=t
		403 consumer GET $O/acls/check?role=admin&resourceType=topic&operation=read&name=t
		400 root PUT $O/users?name=u {}
		400 root PUT $O/users {"password":"SECRET"}
		204 root PUT $O/users?name=u {"password":"SECRET"}
		404 root DELETE $O/users?name=v
		400 root POST $O/quotas {"rates":{"producer_byte_rate":1}}`, "$O", pathOwn))
	for _, r := range g.log.Take() {
		if strings.Contains(r.Line, "SECRET") {
			t.Errorf("a password is in %s", r.Line)
		}
	}
}
