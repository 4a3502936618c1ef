package pulsarperf

import "testing"

func TestSummaryIsThatOfTheWholeRun(t *testing.T) {
	const (
		produced = "Throughput produced: 9 msg --- Latency: mean: 9.000 ms - med: 9.000 - 99pct: 9.000\n" +
			"Aggregated latency stats --- Latency: mean:   2.100 ms - med:   1.500 - 95pct:   3.000 - 99pct: 1204.250 - 99.9pct: " +
			"1300.000 - Max: 1400.000\n"
		consumed = "Throughput received: 7 msg\nAggregated throughput stats --- 6470 records received --- 900.000 msg/s\n"
	)
	if publish, received, err := summary(produced, consumed); err != nil || received != 6470 || publish.At(50) != 1.5 ||
		publish.At(99) != 1204.25 || publish.At(100) != 1400 {
		t.Error(publish, received, err)
	}
	for _, logs := range [][2]string{{produced, ""}, {"", consumed}} {
		if _, _, err := summary(logs[0], logs[1]); err == nil {
			t.Errorf("no error for %q", logs)
		}
	}
}
