package pulsarperf

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/stats"
)

const subscription = "application-0"

// tool leaves out the JVM's second compiler, which would take a core for longer than a run lasts.
func (r *run) tool(classpath, command, flags string) *harness.Proc {
	return &harness.Proc{
		Name: "pulsar-perf " + command, Log: filepath.Join(r.Dir, r.topic+"-"+command+".log"), Env: []string{"CLASSPATH=" + classpath},
		Args: slices.Concat([]string{
			maven.Java21(), "-Xms512m", "-Xmx512m", "-XX:MaxDirectMemorySize=1g", "-XX:+UseParallelGC", "-XX:TieredStopAtLevel=1",
			"-Djava.net.preferIPv4Stack=true", "-Dio.netty.leakDetectionLevel=disabled", "-Dlog4j2.level=INFO", "-Duser.language=en",
			"org.apache.pulsar.testclient.PulsarPerfTestTool", os.DevNull, command, "--service-url", r.Address.URL,
		}, strings.Fields(flags), []string{"persistent://public/default/" + r.topic}),
	}
}

func produceFlags(s *scenario.Scenario) string {
	const unlimited = 100_000_000
	flags := fmt.Sprintf(
		"--size %d --rate %d --num-producers %d --max-connections %d --max-outstanding %d --warmup-time %v --exit-on-failure",
		s.Size, cmp.Or(s.Rate, unlimited), s.Producers, s.Clients(), s.Window/s.Producers, s.Warmup.Seconds())
	if !s.Batching {
		flags += " --disable-batching"
	}
	if s.Type == "Key_Shared" {
		flags += " --message-key-generation-mode autoIncrement"
	}
	return flags
}

func consumeFlags(s *scenario.Scenario) string {
	return fmt.Sprintf(
		"--subscriptions %s --subscription-type %s --num-consumers %d --max-connections %[3]d --receiver-queue-size %d",
		subscription, s.Type, s.Consumers, cmp.Or(s.ReceiverQueue, 1000))
}

var (
	latencyLine  = regexp.MustCompile(`Aggregated latency stats.*`)
	percentile   = regexp.MustCompile(`(med|Max|[\d.]+pct): +([\d.]+)`)
	receivedLine = regexp.MustCompile(`Aggregated throughput stats --- (\d+) records received`)
)

// summary reads what the two JVMs log when they end.
func summary(produced, consumed string) (publish stats.Latency, received int64, err error) {
	for _, m := range percentile.FindAllStringSubmatch(latencyLine.FindString(produced), -1) {
		at, _ := strconv.ParseFloat(strings.NewReplacer("med", "50", "Max", "100", "pct", "").Replace(m[1]), 64)
		ms, _ := strconv.ParseFloat(m[2], 64)
		publish = append(publish, [2]float64{at, ms})
	}
	m := receivedLine.FindStringSubmatch(consumed)
	if m == nil || publish == nil {
		return nil, 0, errors.New("pulsar-perf ended without its summary")
	}
	received, err = strconv.ParseInt(m[1], 10, 64)
	return publish, received, err
}
