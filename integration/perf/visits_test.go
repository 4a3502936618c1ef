package perf

import (
	"testing"
	"time"

	"geminga/integration/perf/driver"
	"geminga/integration/perf/driver/kafka"
	"geminga/integration/perf/load"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

func TestAPeerStartsOnceForEachShape(t *testing.T) {
	s := &Series{
		Out: t.TempDir(), Drivers: map[string]driver.Driver{"kafka": kafka.Driver{}, "kafka-unsynced": kafka.Driver{Unsynced: true}},
	}
	s.Targets, _ = target.Peers("kafka,kafka-unsynced")
	s.Scenarios, _ = scenario.Select([]string{"steady-250", "replicated-250", "max-128b", "cluster-max", "java-batched"})
	if err := s.prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	if v := visitsOf(s.plans); len(v) != 2 || len(v[0].pairings) != 4 || len(v[1].pairings) != 2 || v[1].shape.Bookies != 3 {
		t.Errorf("%+v", v)
	}
}

func TestFirstRoundsMayOverdrawTheirShare(t *testing.T) {
	first, second := &pairing{}, &pairing{took: 20 * time.Minute}
	second.Runs = []load.Result{{}}
	for used, want := range map[time.Duration][2]bool{30: {true, true}, 50: {true, false}, 80: {true, false}, 100: {false, false}} {
		v := &visit{share: time.Hour, began: time.Now().Add(-used * time.Minute)}
		if got := [2]bool{v.hasTime(first), v.hasTime(second)}; got != want {
			t.Errorf("after %d minutes: %v", used, got)
		}
	}
}
