package dashboards

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
)

// metricsIn returns the words of a query that are no strings, labels, ranges, functions or operators.
func metricsIn(query string) []string {
	query = regexp.MustCompile(`^label_values\((.*),\s*\w+\)$`).ReplaceAllString(query, "$1")
	for _, other := range []string{
		`"(\\.|[^"\\])*"`, `\{[^}]*\}|\[[^]]*\]`, `\b(by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)`,
		`\b(and|or|unless|bool|offset)\b|\w+\s*\(`,
	} {
		query = regexp.MustCompile(other).ReplaceAllString(query, " ")
	}
	return regexp.MustCompile(`\b[A-Za-z_][\w:]*`).FindAllString(query, -1)
}

func TestMetricsIn(t *testing.T) {
	got := metricsIn(`topk(10, sum by (le, x) (rate(a_total{b=~"c}|d"}[$__rate_interval]))) / on (y) typo or (up > 1e3)`)
	if !slices.Equal(got, []string{"a_total", "typo", "up"}) {
		t.Error(got)
	}
}

// existingMetrics are those of docs/reference/metrics.md, which another test keeps equal to the code, and those of the runtime.
func existingMetrics(t *testing.T) map[string]bool {
	exists := map[string]bool{"up": true, "ALERTS": true} // Prometheus's own
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|.*").FindAllStringSubmatch(
		string(read(t, "../../../docs/reference/metrics.md")), -1) {
		suffixes := []string{""}
		if strings.Contains(row[0], "| histogram |") {
			suffixes = []string{"_bucket", "_sum", "_count"}
		}
		for _, s := range suffixes {
			exists[row[1]+s] = true
		}
	}
	p, _, err := harness.NewStandalone(harness.Options{Bin: *binDir, Dir: t.TempDir()})
	check(t, err)
	check(t, p.Start())
	defer p.Kill()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, p.WaitReady(ctx))
	text, err := request("GET", "http://"+p.HTTP+"/metrics")
	check(t, err)
	for _, name := range regexp.MustCompile(`(?m)^(go|process)_\w+`).FindAllString(string(text), -1) {
		exists[name] = true
	}
	return exists
}

func TestPanelsAndRulesNameMetricsThatExist(t *testing.T) {
	exists := existingMetrics(t)
	verify := func(where, query string) {
		names := metricsIn(query)
		if len(names) == 0 {
			t.Errorf("%s names no metric", where)
		}
		for _, name := range names {
			if !exists[name] {
				t.Errorf("%s: there is no metric %s", where, name)
			}
		}
	}
	for _, r := range readRules(t) {
		verify(r.Alert, r.Expr)
	}
	for _, d := range readDashboards(t) {
		for _, v := range d.Templating.List {
			if v.Type == "query" {
				verify(d.Title, v.Query)
			}
		}
		for _, p := range d.Panels {
			if len(p.Targets) == 0 {
				t.Errorf("%s, %s has no query", d.Title, p.Title)
			}
			for _, target := range p.Targets {
				verify(d.Title+", "+p.Title, target.Expr)
			}
		}
	}
}
