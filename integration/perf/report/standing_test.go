package report

import (
	"fmt"
	"slices"
	"testing"

	"geminga/integration/perf/scenario"
	"geminga/integration/perf/stats"
)

func TestStandingsNameWhoIsAhead(t *testing.T) {
	quicker := func(s *Section) {
		for i := range s.Targets[1].Runs {
			s.Targets[1].Runs[i].Seconds, s.Targets[1].Runs[i].EndToEnd = 5, stats.Latency{{99, 3}}
		}
	}
	for want, change := range map[string]func(*Section){
		"15× 10×: met, nowhere":             func(*Section) {},
		"15× 10×: met, rate 100k: P (200k)": quicker,
		"15× 10×: met, p99 4: P (3)": func(s *Section) {
			s.Scenario.Rate = 1
			quicker(s)
		},
		"0.5× 10×: not met, CPU 2: P (1)": func(s *Section) { s.Targets[1].Runs[0].CPU, s.Targets[1].Runs[1].CPU = 1, 1 },
		"15× 10×: met, catching up 3: P (1.5)": func(s *Section) {
			s.Targets[0].Runs[0].CatchUp, s.Targets[1].Runs[0].CatchUp = []float64{3}, []float64{1.5}
		},
		"– –, not compared": func(s *Section) { s.Targets[1].Runs[0].Invalid = "lost" },
		"– –, nowhere":      func(s *Section) { s.Targets[1].Kind = "kafka" },
		"6× 5×: met, nowhere": func(s *Section) {
			s.Scenario.Cluster, s.Scenario.Goals, s.Targets[1].Runs[1].CPU = scenario.Cluster{Brokers: 1, Bookies: 3}, scenario.Goals{}, 4
		},
	} {
		r := example()
		r.Sections[0].Targets[1].Name = "P"
		change(&r.Sections[0])
		s := r.Standings()[0]
		if got := fmt.Sprintf("%s %v, %v", s.Pulsar.Value, s.Goal, s.Verdict()); got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

func TestKafkasClientStandsBesideKafkaAlone(t *testing.T) {
	r := example()
	s := &r.Sections[0]
	ours, kafka := example().Sections[0].Targets[0], example().Sections[0].Targets[0]
	ours.KafkaBuild, kafka.Name, kafka.Kind = true, "K", "kafka-unsynced"
	for i := range ours.Runs {
		ours.Runs[i].Seconds, kafka.Runs[i].Seconds = 2, 5
	}
	s.Targets = append(s.Targets[:2], ours, kafka)
	var got []string
	for _, st := range r.Standings() {
		got = append(got, fmt.Sprintf("%s %d %v", st.Client, len(st.Compared), st.Verdict()))
	}
	if want := []string{" 2 rate 100k: K (200k)", ", Kafka's client 1 nowhere"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
