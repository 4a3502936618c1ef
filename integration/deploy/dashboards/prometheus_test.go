package dashboards

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
)

const scrapeSeconds = 2

type prometheus struct {
	*testing.T
	url   string
	fired map[string]bool
}

// startPrometheus loads the deployed rules. Their expressions stay as they are; every "for" is cut to seconds.
func startPrometheus(t *testing.T, c *harness.Cluster) *prometheus {
	dir := t.TempDir()
	config := fmt.Sprintf("global: {scrape_interval: %ds, evaluation_interval: 1s}\nrule_files: [alerts.yaml]\nscrape_configs:\n",
		scrapeSeconds)
	for job, procs := range map[string][]*harness.Proc{"brokerd": c.Brokers, "bookied": c.Bookies} {
		config += "- job_name: " + job + "\n  static_configs:\n"
		for _, p := range procs {
			config += fmt.Sprintf("  - {targets: [%q], labels: {instance: %s}}\n", p.HTTP, p.Name)
		}
	}
	rules := regexp.MustCompile(`(?m)^( +for:) .*`).ReplaceAll(read(t, deployed+"alerts.yaml"), []byte("$1 4s"))
	check(t, os.WriteFile(filepath.Join(dir, "alerts.yaml"), rules, 0o644))
	check(t, os.WriteFile(filepath.Join(dir, "prometheus.yaml"), []byte(config), 0o644))
	address, err := harness.FreeAddr()
	check(t, err)
	proc := &harness.Proc{Name: "prometheus", Log: filepath.Join(dir, "log"), Args: []string{
		"prometheus", "--config.file=" + filepath.Join(dir, "prometheus.yaml"), "--storage.tsdb.path=" + dir,
		"--web.listen-address=" + address,
	}}
	check(t, proc.Start())
	t.Cleanup(proc.Kill)
	p := &prometheus{t, "http://" + address + "/api/v1/", map[string]bool{}}
	p.until("all are scraped", func() (bool, any) {
		answer, _ := request("GET", p.url+"query?query=sum(up)")
		return strings.Contains(string(answer), fmt.Sprintf(`"%d"`, len(c.All()))), proc.Tail(10)
	})
	return p
}

func (p *prometheus) until(what string, holds func() (ok bool, instead any)) {
	p.Helper()
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		ok, instead := holds()
		if ok {
			return
		}
		if time.Since(began) > 3*time.Minute {
			p.Fatalf("waited in vain until %s: %v", what, instead)
		}
	}
}

func (p *prometheus) get(path string, data any) {
	answer, err := request("GET", p.url+path)
	check(p.T, err)
	check(p.T, json.Unmarshal(answer, &struct{ Data any }{data}))
}

// firing returns the summaries of the alerts that fire, by name.
func (p *prometheus) firing() map[string]string {
	var data struct {
		Alerts []struct {
			State               string
			Labels, Annotations map[string]string
		}
	}
	p.get("alerts", &data)
	firing := map[string]string{}
	for _, a := range data.Alerts {
		if a.State == "firing" {
			firing[a.Labels["alertname"]] += a.Annotations["summary"] + ". "
		}
	}
	return firing
}

// fires waits for an alert whose summary names the culprit.
func (p *prometheus) fires(alert, culprit string) {
	p.Helper()
	p.until(alert+" fires for "+culprit, func() (bool, any) {
		firing := p.firing()
		return strings.Contains(firing[alert], culprit), firing
	})
	p.fired[alert] = true
	p.Logf("%s: %s", alert, p.firing()[alert])
}

func (p *prometheus) silentExcept(alerts ...string) {
	p.Helper()
	p.until("the alerts end", func() (bool, any) {
		firing := p.firing()
		for _, a := range alerts {
			delete(firing, a)
		}
		return len(firing) == 0, firing
	})
}

// curve is one series of a panel.
type curve struct {
	legend string
	points []point
}

type point struct{ second, value float64 }

// curves runs the queries of a panel as Grafana does. Each must have data, with the labels that its legend names.
func (p *prometheus) curves(of panel, from, to int64) (curves []curve) {
	variables := strings.NewReplacer("$__rate_interval", fmt.Sprint(4*scrapeSeconds, "s"), "$namespace", "public/default")
	for _, target := range of.Targets {
		var data struct {
			Result []struct {
				Metric map[string]string
				Values [][2]any
			}
		}
		p.get(fmt.Sprintf("query_range?start=%d&end=%d&step=%d&query=%s", from, to, scrapeSeconds,
			url.QueryEscape(variables.Replace(target.Expr))), &data)
		points := 0
		for _, series := range data.Result {
			c := curve{legend: regexp.MustCompile(`\{\{\w+\}\}`).ReplaceAllStringFunc(target.LegendFormat, func(label string) string {
				value := series.Metric[strings.Trim(label, "{}")]
				if value == "" {
					p.Errorf("%s: no %s in %v", of.Title, label, series.Metric)
				}
				return value
			})}
			for _, v := range series.Values {
				if value, _ := strconv.ParseFloat(v[1].(string), 64); !math.IsNaN(value) && !math.IsInf(value, 0) {
					c.points = append(c.points, point{v[0].(float64) - float64(from), value})
				}
			}
			curves, points = append(curves, c), points+len(c.points)
		}
		if points == 0 {
			p.Errorf("%s: no data for %s", of.Title, target.Expr)
		}
	}
	return curves
}

func request(method, url string) ([]byte, error) {
	req, err := http.NewRequest(method, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, answer)
	}
	return answer, err
}
