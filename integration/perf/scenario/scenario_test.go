package scenario

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func write(t *testing.T, dir, name, text string) string {
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestBuiltInsAreValidAndInTheManual(t *testing.T) {
	all, err := Select(Groups())
	if err != nil || len(all) == 0 {
		t.Fatal(all, err)
	}
	manual, _ := os.ReadFile("../../../docs/internals/measuring.md")
	for _, s := range all {
		if s.About == "" || !strings.Contains(string(manual), s.Name+"`") {
			t.Errorf("%s is not described", s.Name)
		}
		if _, err := s.With(s.Variants...); err != nil {
			t.Error(err)
		}
	}
}

func TestExtendsAndSet(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "parent.yaml", "\uFEFFextends: max-8k\r\nbroker: {a: 1, b: 2}\r\njoin: [1s, 2s]\r\n")
	child := write(t, dir, "my child.yaml", "broker: {b: 007}\nextends: parent.yaml\njoin: [3s]\nrate: 5\n")
	all, err := Select([]string{child}, "rate=9", "broker.c.d=x: #=y", "restart.every=2s", "metrics=[m, n]")
	if err != nil {
		t.Fatal(err)
	}
	s := all[0]
	if _, err := s.With("broker.a=other", "join=[1s]"); err != nil {
		t.Fatal(err)
	}
	if s.Name != "my child" || s.Size != 8192 || s.Rate != 9 || s.Goals != (Goals{}) || len(s.Metrics) != 2 ||
		s.Restart != (Restart{Nothing, 2 * time.Second, 0.1, false}) || !slices.Equal(s.Join, []time.Duration{3 * time.Second}) ||
		!maps.Equal(s.Broker, map[string]string{"a": "1", "b": "007", "c.d": "x: #=y"}) {
		t.Errorf("%+v", s)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "b.yaml", "extends: ./a.yaml")
	for text, want := range map[string]string{
		"":                         "one YAML document",
		"rate: 1\n---\nrate: 2":    "one YAML document",
		"rate: [":                  "a.yaml: yaml: line 1",
		"extends: b.yaml":          "cycle",
		"extends: gone.yaml":       "gone.yaml: no such file",
		"extends: gone":            `no scenario is called "gone"`,
		"extends: [a, b]":          "extends must name one",
		"restart: {evry: 1s}":      `restart: unknown key "evry"; there are what, every`,
		"restart: yes":             "restart: the value must be a section",
		"rate: 1\nrate: 2":         "rate is given twice",
		"rate: 1.5":                "rate: the value must be a whole number",
		"batching:":                "true or false",
		"duration: 5":              "a time with its unit",
		"size: 0":                  "size is 0, and must be from 24",
		"restart: {share: .nan}":   "restart.share is NaN",
		"type: shared":             "one of Key_Shared",
		"join: [1h]":               "not within the duration",
		"cluster: {brokers: 3}":    "both brokers and bookies",
		strings.Repeat("#", 2<<20): "larger than 1 MiB",
	} {
		if _, err := Select([]string{write(t, dir, "a.yaml", text)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", text, err, want)
		}
	}
}
