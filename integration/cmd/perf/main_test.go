//go:build linux

package main

import (
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geminga/integration/perf/host"
	"geminga/integration/perf/report"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

var bin = flag.String("bin", "../../../bin", "directory of the built daemons")

func perfWith(t *testing.T, out, args string) error {
	data := t.TempDir()
	err := run(t.Context(), append([]string{"--bin", *bin, "--out", out, "--data", data, "--disk=false", "--pin=off"},
		strings.Fields(args)...), io.Discard)
	if left, _ := os.ReadDir(data); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	return err
}

func TestBuildBesideAnAddress(t *testing.T) {
	peer, err := (&target.Target{Bin: *bin}).Start(t.Context(), &scenario.Scenario{}, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Stop()
	out, address := t.TempDir(), " --against "+peer.Address.URL
	err = perfWith(t, out,
		"steady-250 --rounds 1 --profile --set producers=4 --set consumers=2 --set warmup=100ms --set duration=400ms"+
			address+",warm=0s,admin="+peer.Address.Admin+address+",name=three,cluster=3+3 --against broker.numIOThreads=many")
	if err == nil || !strings.Contains(err.Error(), "numIOThreads=many, round 1: it did not start") {
		t.Fatal(err)
	}
	r, err := report.Read(out + "/report.json")
	if err != nil {
		t.Fatal(err)
	}
	s := r.Sections[0]
	if !r.Complete || len(r.Invalid()) != 1 || s.Profile == nil || s.Targets[2].NotRun == "" || strings.Contains(r.Command, out) {
		t.Fatalf("%+v", r)
	}
	for _, target := range s.Targets[:2] {
		got := target.Runs[0]
		if len(target.Runs) != 1 || got.Messages+got.Unsent != 100 || got.Entries != got.Messages ||
			got.Check.Delivered < got.Messages ||
			got.CPU <= 0 || got.GeneratorCPU <= 0 || got.EndToEnd.At(50) <= 0 {
			t.Errorf("%+v", target)
		}
	}
	resp, err := http.Get(peer.Address.Admin + "/admin/v2/persistent/public/default")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if topics, _ := io.ReadAll(resp.Body); strings.TrimSpace(string(topics)) != "[]" {
		t.Errorf("topics left: %s", topics)
	}
}

func TestBuildByKafkasProtocol(t *testing.T) {
	out := t.TempDir()
	err := perfWith(t, out, "steady-250 --rounds 1 --set producers=2 --set consumers=2 --set warmup=100ms --set duration=200ms "+
		"--against protocol=kafka")
	if err != nil {
		t.Fatal(err)
	}
	r, err := report.Read(out + "/report.json")
	if err != nil {
		t.Fatal(err)
	}
	got := r.Sections[0].Targets[1]
	if !got.KafkaBuild || got.Name != "Geminga, Kafka's protocol" || got.Runs[0].Messages+got.Runs[0].Unsent != 50 {
		t.Errorf("%+v", got)
	}
}

func TestABrokenPeerDoesNotEndTheSeries(t *testing.T) {
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer peer.Close()
	out := t.TempDir()
	failure := perfWith(t, out, "wait-receipt --rounds 1 --set warmup=0s --set duration=100ms --against pulsar://"+
		peer.Listener.Addr().String()+",admin="+peer.URL)
	r, err := report.Read(out + "/report.json")
	if err != nil || failure == nil {
		t.Fatal(failure, err)
	}
	notes := strings.Join(r.Sections[0].Targets[1].Notes, "")
	if !r.Complete || len(r.Invalid()) != 1 || !strings.Contains(notes, "warm-up failed") {
		t.Errorf("%+v", r)
	}
}

func TestAPeerThatCannotBeFetchedDoesNotEndTheSeries(t *testing.T) {
	t.Setenv("PATH", "")
	daemons, out := t.TempDir(), t.TempDir() // a cache without peers
	built, _ := filepath.Abs(*bin + "/brokerd")
	if err := os.Symlink(built, daemons+"/brokerd"); err != nil {
		t.Fatal(err)
	}
	failure := perfWith(t, out,
		"wait-receipt --rounds 1 --set warmup=0s --set duration=100ms --peers kafka,jetstream --within 1h --bin "+daemons)
	r, err := report.Read(out + "/report.json")
	if err != nil || failure == nil {
		t.Fatal(failure, err)
	}
	invalid := r.Invalid()
	if !r.Complete || len(invalid) != 2 || !strings.Contains(invalid[0], "Kafka, round 1: it did not start") {
		t.Errorf("%+v", r)
	}
	if ours := r.Sections[0].Targets[0].Runs[0]; ours.Events[host.Syncs] == 0 || ours.Events[host.Sends] > 0 && ours.Floor <= 0 {
		t.Errorf("%+v", ours)
	}
}

func TestBadCommandsMeasureNothing(t *testing.T) {
	for args, want := range map[string]string{
		"--set rate":                            "not KEY=VALUE",
		"--peers rabbit":                        `no peer is called "rabbit"`,
		"catch-up --set generator=pulsar-perf":  "pulsar-perf takes one topic",
		"--rounds 0":                            "nothing would run",
		"--pin maybe":                           "auto, on or off",
		"--against nowhere":                     "not the directory of a build",
		"--against numIOThreads=2":              `unknown key "numIOThreads"`,
		"--against name=Geminga":                "two targets",
		"--against amqp://127.0.0.1:0":          "begins with pulsar://",
		"--against nats://127.0.0.1":            "HOST:PORT",
		"--against nats://127.0.0.1:0,pid=x":    "no process",
		"--against nats://127.0.0.1:0,size=100": "an address takes",
		"--against protocol=amqp":               "a build speaks pulsar or kafka",
		"steady-250 --set secure=true":          "secure needs a cluster",
		"--draw main.go":                        "no report of perf",
	} {
		if err := perfWith(t, t.TempDir(), args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}
