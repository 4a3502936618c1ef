package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// apiServer answers what Helm asks about a release whose pods have a checksum. Each letter of bookies is a pod: r is ready,
// n is not ready, t is terminating, d is ready under the service account default, and - is missing.
// It returns the flags that lead Helm there.
func apiServer(t *testing.T, checksum, bookies string) []string {
	resources := func(group string, kinds ...string) string {
		for i, kind := range kinds {
			kinds[i] = fmt.Sprintf(`{"name":"%ss","namespaced":true,"kind":%q,"verbs":["get"]}`, strings.ToLower(kind), kind)
		}
		return fmt.Sprintf(`{"kind":"APIResourceList","groupVersion":%q,"resources":[%s]}`, group, strings.Join(kinds, ","))
	}
	pages := map[string]string{
		"/version": `{"major":"1","minor":"34","gitVersion":"v1.34.0"}`,
		"/api":     `{"kind":"APIVersions","versions":["v1"]}`,
		"/apis": `{"kind":"APIGroupList","groups":[{"name":"apps","versions":[{"groupVersion":"apps/v1","version":"v1"}]},
			{"name":"rbac.authorization.k8s.io","versions":[{"groupVersion":"rbac.authorization.k8s.io/v1","version":"v1"}]},
			{"name":"policy","versions":[{"groupVersion":"policy/v1","version":"v1"}]}]}`,
		"/api/v1":         resources("v1", "Pod", "Service", "ConfigMap", "ServiceAccount"),
		"/apis/apps/v1":   resources("apps/v1", "StatefulSet"),
		"/apis/policy/v1": resources("policy/v1", "PodDisruptionBudget"),
		"/apis/rbac.authorization.k8s.io/v1": resources("rbac.authorization.k8s.io/v1", "Role", "RoleBinding", "ClusterRole",
			"ClusterRoleBinding"),
		"/apis/apps/v1/namespaces/ns/statefulsets/geminga-bookie": fmt.Sprintf(
			`{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"annotations":{"geminga/pod-checksum":%q}},"spec":{"replicas":%d}}`,
			checksum, len(bookies)),
	}
	for i, state := range bookies {
		fields, exists := map[rune][]any{
			'r': {"", "", "True"}, 'n': {"", "", "False"}, 't': {`"deletionTimestamp":"2026-01-01T00:00:00Z"`, "", "True"},
			'd': {"", `"serviceAccountName":"default"`, "True"},
		}[state]
		if exists {
			pages[fmt.Sprintf("/api/v1/namespaces/ns/pods/geminga-bookie-%d", i)] = fmt.Sprintf(
				`{"apiVersion":"v1","kind":"Pod","metadata":{%s},"spec":{%s},"status":{"conditions":[{"type":"Ready","status":%q}]}}`, fields...)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page, ok := pages[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, page)
	}))
	t.Cleanup(server.Close)
	config := filepath.Join(t.TempDir(), "kubeconfig")
	check(t, os.WriteFile(config, fmt.Appendf(nil,
		"{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, "+
			"cluster: {server: %q}}]}", server.URL), 0o600))
	return []string{"--dry-run=server", "--is-upgrade", "--disable-openapi-validation", "--kubeconfig=" + config}
}

func TestChartRestartsNoBookieWhileAnotherIsDown(t *testing.T) {
	needChart(t)
	checksum := ""
	if m := regexp.MustCompile(`pod-checksum: "(\w+)"`).FindStringSubmatch(run(t, helmTemplate()...)); m != nil {
		checksum = m[1]
	}
	for _, c := range []struct{ bookies, values, down string }{
		{"nrr", "image.tag=new", "geminga-bookie-0"},
		{"r-r", "bookie.settings.logLevel=debug", "geminga-bookie-1"},
		{"trr", "bookie.podAnnotations.a=b", "geminga-bookie-0"},
		{"rrr", "image.tag=new", ""},
		{"rrn", "image.tag=new", ""},
		{"nnn", "image.tag=new", ""},
		{"rrrnn", "image.tag=new", ""},
		{"nrr", "image.tag=new,bookie.restartWhileDown=true", ""},
		{"nrr", "bookie.idSuffix=b,bookie.replicas=4,broker.settings.logLevel=debug", ""},
	} {
		t.Run(c.bookies+" "+strings.ReplaceAll(c.values, ",", " "), func(t *testing.T) {
			command := helmTemplate(append(apiServer(t, checksum, c.bookies), "--set", c.values)...)
			if c.down == "" {
				run(t, command...)
			} else {
				refused(t, "are not ready: "+c.down+".", command...)
			}
		})
	}
}

func TestChartKeepsEnoughBookies(t *testing.T) {
	needChart(t)
	const two = "--set=bookie.initialMembers=1,bookie.replicas=2"
	refused(t, "cannot be lowered to 2", helmTemplate(append(apiServer(t, "", "rrr"), two)...)...)
	run(t, helmTemplate(append(apiServer(t, "", "r"), two)...)...)
	refused(t, "geminga-bookie-3 still runs under another service account", helmTemplate(apiServer(t, "", "dddd")...)...)
}
