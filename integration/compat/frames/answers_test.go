package frames

import (
	"context"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
)

var (
	binDir     = flag.String("bin", "../../../bin", "directory of the built daemons")
	record     = flag.String("record", "", "host:port of a Pulsar whose answers replace "+pulsarFile)
	recordHTTP = flag.String("record.http", "", "host:port of that Pulsar's web service")
)

const (
	pulsarFile      = "testdata/pulsar-4.2.4.txt"
	differencesFile = "testdata/differences.txt"
	compatibility   = "../../../docs/reference/compatibility.md"
)

func TestAnswers(t *testing.T) {
	if *record != "" {
		recordAnswers(t)
		return
	}
	s := &session{t: t, pulsar: readAnswers(t, pulsarFile), differences: readAnswers(t, differencesFile)}
	s.addr, s.http = startStandalone(t)
	s.admin("PUT", namespacePath, "")
	s.askAll()
	for name := range s.pulsar {
		if !slices.Contains(s.asked, name) {
			t.Errorf("%q is recorded but was not asked", name)
		}
	}
	t.Logf("%d cases, of which %d differ on purpose", len(s.asked), len(s.differences))
}

func TestDifferencesAreDocumented(t *testing.T) {
	page, err := os.ReadFile(compatibility)
	if err != nil {
		t.Fatal(err)
	}
	unwrapped := strings.Join(strings.Fields(string(page)), " ")
	pulsar := readAnswers(t, pulsarFile)
	for name, ours := range readAnswers(t, differencesFile) {
		if theirs, ok := pulsar[name]; !ok || slices.Equal(ours, theirs) {
			t.Errorf("%s lists %q, which is no case or does not differ", differencesFile, name)
		}
		if !strings.Contains(unwrapped, "`"+name+"`") {
			t.Errorf("%s does not name `%s`", compatibility, name)
		}
	}
}

func recordAnswers(t *testing.T) {
	if *recordHTTP == "" {
		t.Fatal("-record needs -record.http")
	}
	s := &session{t: t, addr: *record, http: *recordHTTP, recording: new(strings.Builder)}
	s.admin("PUT", namespacePath, "") // fails if it exists, so only what this run made is deleted
	t.Cleanup(s.deleteNamespace)
	s.askAll()
	if err := os.WriteFile(pulsarFile, []byte(s.recording.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func startStandalone(t *testing.T) (addr, http string) {
	p, url, err := harness.NewStandalone(harness.Options{Bin: *binDir, Dir: t.TempDir(), BrokerSets: []string{
		"allowAutoNamespaceCreation=false", "brokerDeleteInactiveTopicsEnabled=false",
		"ledgerStallTimeoutMillis=60000", // or a slow write starts a new ledger, and entry ids begin again
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Log(p.Tail(60))
		}
		if fault := p.Fault(); fault != "" {
			t.Error(fault)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := p.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	return strings.TrimPrefix(url, "pulsar://"), p.HTTP
}

// readAnswers reads cases: a name, then an indented line for each frame. A case without frames is silence.
func readAnswers(t *testing.T, path string) map[string][]string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	answers, name := map[string][]string{}, ""
	for line := range strings.SplitSeq(string(text), "\n") {
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '\t':
			answers[name] = append(answers[name], line[1:])
		default:
			name = line
			answers[name] = nil
		}
	}
	return answers
}
