package containers

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

const (
	firstBroker = "pulsar://localhost:6650"
	bothBrokers = "pulsar://localhost:6650,localhost:6652"
)

func TestCluster(t *testing.T) {
	p := newProject(t)
	p.up()
	ports := p.compose("ps", "--format", "{{.Ports}}")
	if strings.Count(ports, "->") != 4 || strings.Count(ports, "127.0.0.1:") != 4 {
		t.Errorf("want four published ports, on 127.0.0.1 only: %s", ports)
	}
	tr := roundTrip(t, firstBroker)
	roundTrip(t, "http://localhost:8080")
	adminFromHost(t)
	p.docker("run", "--rm", "--pull=never", "--network=geminga", "--tmpfs=/tmp", "-v", testBinary(t)+":/test:ro",
		"--entrypoint=/test",
		"geminga/brokerd", "-test.run=TestInside", "-inside=pulsar://broker-1:6650")

	tr.publish(bothBrokers, func() { p.docker("kill", container("bookie-1")) })
	tr.publish(bothBrokers, func() { p.docker("kill", container("broker-1")) })
	tr.verify(bothBrokers)
	p.compose("down")
	p.up()
	tr.verify(firstBroker)

	loseAndReplaceVolume(p, tr)
}

// adminFromHost makes the brokers redirect the host, and call each other for the partitions.
func adminFromHost(t *testing.T) {
	ask := func(method, path, body string) string {
		answer, err := request(method, "http://localhost:8080"+path, body)
		check(t, err)
		return answer
	}
	const topic = "/persistent/public/default/parts"
	ask("PUT", "/admin/v2"+topic+"/partitions", "16")
	ask("PUT", "/admin/v2"+topic+"/subscription/s", "")
	lookups := ""
	for i := range 16 {
		ask("GET", fmt.Sprintf("/admin/v2%s-partition-%d/stats", topic, i), "")
		lookups += ask("GET", fmt.Sprintf("/lookup/v2/topic%s-partition-%d", topic, i), "")
	}
	for _, want := range []string{
		"pulsar://127.0.0.1:6650", "pulsar://127.0.0.1:6652", "http://127.0.0.1:8080", "http://127.0.0.1:8082",
	} {
		if !strings.Contains(lookups, want) {
			t.Errorf("no lookup answers %s: %s", want, lookups)
		}
	}
	ask("DELETE", "/admin/v2"+topic+"/partitions?force=true", "")
}

// loseAndReplaceVolume runs the commands that the refused bookie prints.
func loseAndReplaceVolume(p project, tr *traffic) {
	p.compose("down")
	p.docker("volume", "rm", projectName+"_bookie-2")
	p.compose("up", "-d", "bookie-2")
	health := []string{"exec", container("bookie-2"), "/bookied", "health"}
	p.await("all other members must answer", health...)
	if _, err := tryDocker(health...); err == nil {
		p.Error("a bookie that waits passes its health check")
	}
	p.compose("up", "-d")
	said := p.await("\n  bookied decommission", "logs", container("bookie-2"))
	p.up("--no-deps", "broker-1", "broker-2")
	tr.publish(firstBroker, func() {})

	printed := func(command string) []string {
		line := regexp.MustCompile("\n  bookied (" + command + " .*)").FindStringSubmatch(said)[1]
		return strings.Fields(strings.Replace(line, "NEW-ID", "bookie-4", 1))
	}
	p.compose("stop", "bookie-2")
	p.compose(append([]string{"run", "--rm", "bookie-2"}, printed("init")...)...)
	p.up()
	p.Log(p.compose(append([]string{"exec", "bookie-2", "/bookied"}, printed("decommission")...)...))

	// No group has a majority now unless the new bookie has taken the place of the old one.
	tr.publish(firstBroker, func() { p.docker("kill", container("bookie-3")) })
	p.compose("down")
	p.up("--no-deps", "bookie-1", "bookie-2", "broker-1", "broker-2")
	tr.verify(firstBroker)
}

func TestVolumesPreparedByInit(t *testing.T) {
	p := newProject(t)
	for _, service := range []string{"init-1", "init-2", "init-3"} {
		p.compose("run", "--rm", service)
	}
	p.up()
	roundTrip(t, firstBroker)
}

func TestSmall(t *testing.T) {
	t.Setenv("TEST_BINARY", testBinary(t))
	p := newProject(t, "-f", "../../../integration/deploy/containers/testdata/compose.yaml")
	t.Setenv("PULSAR_PORT", "26650")
	p.compose("run", "--rm", "suite")
	p.compose("down")
	p.up("broker")
	roundTrip(t, "pulsar://localhost:26650")
}

func TestObservability(t *testing.T) {
	if *observers == "" {
		t.Skip("needs -observers")
	}
	p := newProject(t, "--profile", "observability")
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://collector:4318")
	t.Setenv("OTEL_METRIC_EXPORT_INTERVAL", "2000")
	t.Setenv("OTEL_TRACES_SAMPLER", "always_on")
	services := strings.Split(*observers, ",")
	p.up(append(services, "broker-1", "broker-2")...)
	roundTrip(t, firstBroker)
	answers := func(url, want string) {
		p.until(url+" answers "+want, func() bool {
			answer, _ := request("GET", url, "")
			return strings.Contains(answer, want)
		})
	}
	for _, service := range services {
		switch service {
		case "collector":
			for _, signal := range []string{"data points", "log records", "resource spans"} {
				p.await(signal, "logs", container(service))
			}
		case "prometheus":
			answers("http://localhost:9090/api/v1/query?query=sum(up)", `"5"`)
			answers("http://localhost:9090/api/v1/rules", "GemingaDiskFull")
		case "grafana":
			answers("http://localhost:3000/api/search?tag=geminga", "geminga-bookies")
			answers("http://localhost:3000/api/datasources/proxy/uid/prometheus/api/v1/query?query=sum(up)", `"5"`)
		}
	}
}

func testBinary(t *testing.T) string {
	path, err := os.Executable()
	check(t, err)
	return path
}
