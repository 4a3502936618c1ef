package settings

import (
	"strings"
	"testing"
)

func TestPulsarsVariablesActWhereNothingElseNamesTheSetting(t *testing.T) {
	var got target
	s := newSet(&got)
	s.Foreign(ParseForeign("zookeeperServers=\n!encryptAll=false"))
	report, err := s.Load(Sources{File: writeFile(t, "clusterName=file"), Strict: true,
		Sets: []string{"journalSyncData=false"}, Environ: []string{
			"PULSAR_PREFIX_brokerServicePort=7000", "PULSAR_PREFIX_clusterName=prefix",
			"PULSAR_PREFIX_journalSyncData=false", "bookies=x:1",
			"PULSAR_PREFIX_keepAliveIntervalSeconds=bad", "GEMINGA_keepAliveIntervalSeconds=1", "PULSAR_PREFIX_zookeeperServers=z",
			"PULSAR_PREFIX_typo=1",
		}})
	if err != nil || got.port != 7000 || got.name != "file" || got.wait.Seconds() != 1 || len(got.list) != 2 {
		t.Errorf("%+v, %v", got, err)
	}
	if len(report.Unknown) != 1 || len(report.Changed) != 1 {
		t.Errorf("%+v", report)
	}
	wantDoubts(t, report, "PULSAR_PREFIX_clusterName has no effect", "PULSAR_PREFIX_keepAliveIntervalSeconds has no effect",
		"call it GEMINGA_bookies")
	for _, variable := range []string{"PULSAR_PREFIX_encryptAll=true", "PULSAR_PREFIX_brokerServicePort=x"} {
		name, _, _ := strings.Cut(variable, "=")
		if _, err := s.Load(Sources{Environ: []string{variable}}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", variable, err)
		}
	}
}

func wantDoubts(t *testing.T, report Report, parts ...string) {
	t.Helper()
	if len(report.Doubts) != len(parts) {
		t.Fatalf("%q, want %q", report.Doubts, parts)
	}
	for i, part := range parts {
		if !strings.Contains(report.Doubts[i], part) {
			t.Errorf("%q lacks %q", report.Doubts[i], part)
		}
	}
}

func TestValuesThatAreHardlyMeant(t *testing.T) {
	var got target
	var password string
	s := newSet(&got)
	s.String(&password, "password", "", "")
	text := "clusterName=a#b\rbookies=ops # mine\rpassword=hunter2 #1\rclusterName=\"c\"\rclusterName=jos\xe9\rother=1 # not ours"
	report, err := s.Load(Sources{File: writeFile(t, text)})
	if err != nil || got.list[0] != "ops # mine" {
		t.Errorf("%+v, %v", got, err)
	}
	wantDoubts(t, report, "x.conf:2: bookies=ops # mine: the #", "x.conf:3: password=*****: the #",
		"x.conf:4: clusterName is also set in", `x.conf:4: clusterName="c": the quotes`, "x.conf:5: clusterName is also set in",
		"is not UTF-8")
}

func TestMixedEncodingsAreRefused(t *testing.T) {
	_, err := newSet(&target{}).Load(Sources{File: writeFile(t, "# ours\nb\x00=\x001\x00")})
	if err == nil || !strings.Contains(err.Error(), "x.conf:2: a NUL byte") {
		t.Error(err)
	}
}
