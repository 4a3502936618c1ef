package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// scripted returns options for one client whose test is a shell script. No server is started or dialed.
func scripted(t *testing.T, script string) *options {
	o := &options{
		dir: t.TempDir(), work: t.TempDir(), on: "cluster", url: "unused", httpURL: "unused", parallel: 1, timeout: time.Minute,
	}
	os.Mkdir(filepath.Join(o.dir, "shell"), 0o755)
	err := os.WriteFile(filepath.Join(o.dir, "shell", "run"), []byte("#!/bin/sh\n[ $1 = test ] || exit 0\n"+script), 0o755)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestWhatFailsARun(t *testing.T) {
	for script, passes := range map[string]bool{
		"echo log; echo PASS seek/a; echo SKIP seek/b: why": true,
		"echo log":                                false,
		"echo SKIP seek/a: why":                   false,
		"echo PASS seek/a; exit 1":                false,
		"echo PASS seek/a; echo FAIL seek/b: why": false,
		"echo PASS seek/a; echo FAIL seek: why":   false,
		"echo PASS seek/a; echo SKIP seek/b":      false,
		"echo PASS unknown/a":                     false,
	} {
		if err := scripted(t, script).run(t.Context()); (err == nil) != passes {
			t.Errorf("%s: error %v", script, err)
		}
	}
}

func TestClientThatHangsFails(t *testing.T) {
	o := scripted(t, "echo PASS seek/a; sleep 60")
	o.timeout = 100 * time.Millisecond
	if o.run(t.Context()) == nil {
		t.Fatal("no error")
	}
}

func TestUnknownClientIsRefused(t *testing.T) {
	o := scripted(t, "echo PASS seek/a")
	o.clients = "shell,cobol"
	if err := o.run(t.Context()); err == nil || !strings.Contains(err.Error(), "cobol") {
		t.Fatal(err)
	}
}

func TestTableShowsTheWorstOfBothServers(t *testing.T) {
	java, rust := client{"java", "4"}, client{"rust", ""}
	got := table([]client{java, rust}, []result{
		{java, judge("PASS chunks/a\nFAIL seek/id: port 1234\nPASS reader/a\nSKIP reader/b: no compaction", nil)},
		{java, judge("PASS chunks/a\nPASS seek/id\nPASS reader/a\nPASS reader/b", nil)},
		{
			rust, judge("SKIP chunks/a: not in the client\nSKIP seek/b: not in the client\nPASS suite/x::a\nSKIP suite/x::b: no TLS", nil),
		},
	})
	for _, want := range []string{
		"| feature | Java 4 | Rust |\n|---|---|---|\n| chunks | works | no (1) |\n| reader | partly (2) | – |\n" +
			"| seek | **fails** (3) | no (1) |\n| suite | – | 1 of 2 (4) |\n",
		"1. not in the client\n2. no compaction (`b`)\n3. failed: `id`\n4. no TLS (`x::b`)\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwithout\n%s", got, want)
		}
	}
}
