package admin

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/observe/health"
)

var update = flag.Bool("update", false, "rewrite the tables of docs/reference/admin.md")

func allRoutes() []section {
	return routes(&Options{
		Broker: &Broker{Core: emptyCore()}, Options: health.Options{Health: func(context.Context) error { return nil }},
	}, &guard{}, &health.Handler{})
}

// tableOf has a row for neighbours that do the same.
func tableOf(s section) string {
	short := strings.NewReplacer(pathNamespace, "NS", pathTopic, "TOPIC", pathPersistent, "PERSISTENT", pathAdmin+"/", "", pathOwn,
		"OWN", pathTopicName, "/TOPIC")
	text := "\n### " + s.title + "\n\n| request | what | needs |\n|---|---|---|\n"
	var methods, requests []string
	for i, r := range s.routes {
		var next route
		if i+1 < len(s.routes) {
			next = s.routes[i+1]
		}
		same := next.description == r.description && next.needs == r.needs
		methods = append(methods, strings.Trim(r.method, "*"))
		if !same || next.path != r.path {
			requests, methods = append(requests, strings.TrimSpace(strings.Join(methods, ", ")+" `"+short.Replace(r.path)+"`")), nil
		}
		if !same {
			text += fmt.Sprintf("| %s | %s | %s |\n", strings.Join(requests, "<br>"), r.description, r.needs)
			requests = nil
		}
	}
	return text
}

func TestRoutesAreInTheManual(t *testing.T) {
	const page, mark = "../../../docs/reference/admin.md", "<!-- Made from the code by: go test ./pkg/frontend/admin -run Manual -update -->\n"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	want, _, _ := strings.Cut(string(text), mark)
	want += mark
	for _, s := range allRoutes() {
		want += tableOf(s)
	}
	if *update {
		err = os.WriteFile(page, []byte(want), 0o644)
	} else if want != string(text) {
		t.Errorf("docs/reference/admin.md disagrees with the table of routes. %s", mark)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// finder returns a function that tells which route serves a path with {values}.
func finder() func(method, path string) route {
	var found route
	sections := allRoutes()
	for _, s := range sections {
		for i, r := range s.routes {
			s.routes[i].serve = func(http.ResponseWriter, *http.Request) { found = r }
		}
	}
	rt, values := newRouter(sections), regexp.MustCompile(`\{\w+\}|\*`)
	return func(method, path string) route {
		found = route{}
		path = values.ReplaceAllString(strings.Replace(path, anyDomain, "persistent", 1), "x")
		rt.serve(httptest.NewRecorder(), httptest.NewRequest(strings.Replace(method, "*", "PATCH", 1), path, nil))
		return found
	}
}

func TestNoRouteHidesAnother(t *testing.T) {
	find := finder()
	for _, s := range allRoutes() {
		for _, r := range s.routes {
			if got := find(r.method, r.path); got.path != r.path || got.description != r.description {
				t.Errorf("%s %s is served by %s %s", r.method, r.path, got.method, got.path)
			}
		}
	}
}

// Users may name a namespace or a topic like any word of a path.
func TestNoNameHidesARoute(t *testing.T) {
	find := finder()
	for _, s := range allRoutes() {
		for _, r := range s.routes {
			for _, name := range []string{"antiAffinity", "partitioned", "subscription"} {
				path := strings.NewReplacer("{namespace}", name, "{topic}", name).Replace(r.path)
				if got := find(r.method, path); r.method != "*" && got.path != r.path {
					t.Errorf("%s %s is served by %s", r.method, path, got.path)
				}
			}
		}
	}
}

func TestEveryPathOfPulsarIsServedOrNamed(t *testing.T) {
	text, err := os.ReadFile("testdata/pulsar-routes.txt")
	if err != nil {
		t.Fatal(err)
	}
	find := finder()
	for _, line := range slices.Collect(strings.Lines(string(text)))[1:] {
		path, methods, _ := strings.Cut(strings.TrimSpace(line), " ")
		for method := range strings.SplitSeq(methods, ",") {
			if find(method, pathAdmin+path).path == "" {
				t.Errorf("no route for %s %s", method, path)
			}
		}
	}
	session(t, memoryBookies(t), `
		GET /admin/v3/transactions/coordinatorInternalStats/0 => 501 {"reason":"the system topics of transactions: not supported
		GET $N/scanOffloadedLedgers => 501 {"reason":"scanning offloaded ledgers
		GET $T/t/offload => 404
		GET /admin/v2/nothing => 404 {"reason":"no such path
		GET $N/retension => 405 {"reason":"no such path
		DELETE $N/retension => 405 {"reason":"no such path`)
}
