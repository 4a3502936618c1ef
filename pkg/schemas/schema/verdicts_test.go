package schema

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/messaging/policy"
)

var askPulsar = flag.Bool("pulsar", false,
	"ask the Pulsar on 127.0.0.1:6650 and :8080 for the verdicts that "+verdictFile+" lacks")

const (
	verdictFile   = "testdata/pulsar-4.2.4.txt"
	verdictLegend = `# Pulsar's verdicts on the histories of cases_test.go and random_test.go, one word for each strategy.
# A digit is the version that a producer got, x a refusal. Before the last schema is registered, a consumer
# brings it: + admitted, - refused.
`
)

// judge is a topic under one strategy.
type judge interface {
	register(Schema) (version int64, ok bool)
	subscribe(Schema) bool
}

func (h history) verdict(fresh func(policy.SchemaStrategy) judge) string {
	words := make([]string, len(h.strategies))
	for w, strategy := range h.strategies {
		j := fresh(strategy)
		for i, s := range h.schemas {
			if i > 0 && i == len(h.schemas)-1 {
				words[w] += map[bool]string{true: "+", false: "-"}[j.subscribe(s)]
			}
			version, ok := j.register(s)
			words[w] += map[bool]string{true: fmt.Sprint(version), false: "x"}[ok]
		}
	}
	return strings.Join(words, " ")
}

type ourTopic struct {
	t        *testing.T
	registry *Registry
	strategy policy.SchemaStrategy
}

func (o ourTopic) register(s Schema) (int64, bool) {
	version, err := o.registry.Register(o.t.Context(), topic, s, o.strategy)
	return version, o.accepted(err)
}

func (o ourTopic) subscribe(s Schema) bool {
	return o.accepted(o.registry.CheckConsumer(o.t.Context(), topic, s, o.strategy))
}

func (o ourTopic) accepted(err error) bool {
	if err != nil && !errors.Is(err, ErrIncompatible) && !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrNotFound) {
		o.t.Fatal(err)
	}
	return err == nil
}

func readVerdicts(t *testing.T, file string) map[string]string {
	data, err := os.ReadFile(file)
	must(t, err)
	verdicts := map[string]string{}
	for line := range strings.SplitSeq(string(data), "\n") {
		if verdict, name, ok := strings.Cut(line, "\t"); ok {
			verdicts[name] = verdict
		}
	}
	return verdicts
}

func TestVerdictsArePulsars(t *testing.T) {
	cases := slices.Concat(validityCases(), changeCases(), defaultCases(), strategyCases(), randomCases())
	want := readVerdicts(t, verdictFile)
	if *askPulsar {
		pulsar, lines := dialPulsar(t), []byte(verdictLegend)
		for _, h := range cases {
			if want[h.name] == "" {
				want[h.name] = h.verdict(pulsar.fresh)
			}
			lines = fmt.Appendf(lines, "%s\t%s\n", want[h.name], h.name)
		}
		must(t, os.WriteFile(verdictFile, lines, 0o644))
	}
	for name, ours := range readVerdicts(t, "testdata/differences.txt") {
		if want[name] == "" || want[name] == ours {
			t.Errorf("%s is listed as a difference and is none", name)
		}
		want[name] = ours
	}
	registry := NewRegistry(newStore())
	for _, h := range cases {
		got := h.verdict(func(s policy.SchemaStrategy) judge {
			_, err := registry.Delete(t.Context(), topic, true)
			must(t, err)
			return ourTopic{t, registry, s}
		})
		if got != want[h.name] {
			t.Errorf("%s: got %s, want %s", h.name, got, want[h.name])
			for _, s := range h.schemas {
				t.Logf("  %#q", s.Data)
			}
		}
	}
}
