package websocket

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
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
	page            = "../../../docs/reference/websocket.md"
)

// broker is the one that the script asks, with a namespace for it.
type broker struct{ url, http, namespace string }

func startBroker(t *testing.T) broker {
	b := broker{"pulsar://" + *record, *recordHTTP, fmt.Sprint("public/sockets-", time.Now().UnixMilli())}
	if *record == "" {
		p, url, err := harness.NewStandalone(harness.Options{Bin: *binDir, Dir: t.TempDir(), BrokerSets: []string{
			// or a slow write starts a new ledger, and entry ids begin again
			"allowAutoNamespaceCreation=false", "ledgerStallTimeoutMillis=60000",
		}})
		check(t, err)
		check(t, p.Start())
		t.Cleanup(func() {
			p.Kill()
			if p.Fault() != "" {
				t.Error(p.Fault())
			}
		})
		check(t, p.WaitReady(t.Context()))
		b.url, b.http = url, p.HTTP
	}
	s := &session{t: t, broker: b}
	s.admin("PUT", "namespaces/"+b.namespace, "")
	s.admin("POST", "namespaces/"+b.namespace+"/retention", `{"retentionTimeInMinutes":60,"retentionSizeInMB":100}`)
	return b
}

func TestAnswers(t *testing.T) {
	b, all := startBroker(t), cases()
	names := slices.Sorted(maps.Keys(all))
	sessions := make([]*session, len(names))
	var running sync.WaitGroup
	for i, name := range names {
		running.Go(func() { // they mostly wait, so all at once
			t.Run(name, func(t *testing.T) {
				sessions[i] = &session{t: t, broker: b, topic: fmt.Sprintf("persistent/%s/t%d-", b.namespace, i)}
				all[name](sessions[i])
			})
		})
	}
	running.Wait()
	if *record != "" {
		var text strings.Builder
		for i, name := range names {
			text.WriteString(format(name, sessions[i].heard))
		}
		check(t, os.WriteFile(pulsarFile, []byte(text.String()), 0o644))
		return
	}
	want, differences := readAnswers(t, pulsarFile), readAnswers(t, differencesFile)
	maps.Copy(want, differences)
	for i, name := range names {
		if !slices.Equal(sessions[i].heard, want[name]) {
			t.Errorf("\n%sinstead of\n%s", format(name, sessions[i].heard), format(name, want[name]))
		}
	}
	if len(want) != len(names) {
		t.Errorf("%d cases are recorded, and %d were asked", len(want), len(names))
	}
	t.Logf("%d cases, of which %d differ on purpose", len(names), len(differences))
}

func TestDifferencesAreDocumented(t *testing.T) {
	text, err := os.ReadFile(page)
	check(t, err)
	pulsar := readAnswers(t, pulsarFile)
	for name, ours := range readAnswers(t, differencesFile) {
		if slices.Equal(ours, pulsar[name]) {
			t.Errorf("%s lists %q, which does not differ", differencesFile, name)
		}
		if !strings.Contains(string(text), "| "+name+" |") {
			t.Errorf("%s has no row for %q", page, name)
		}
	}
}

func format(name string, lines []string) string {
	return strings.Join(append([]string{name}, lines...), "\n\t") + "\n"
}

// readAnswers reads cases: a name, then an indented line for each answer.
func readAnswers(t *testing.T, path string) map[string][]string {
	text, err := os.ReadFile(path)
	check(t, err)
	answers, name := map[string][]string{}, ""
	for line := range strings.SplitSeq(string(text), "\n") {
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '\t':
			answers[name] = append(answers[name], line[1:])
		default:
			name, answers[line] = line, nil
		}
	}
	return answers
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
