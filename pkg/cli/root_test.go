package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"geminga/pkg/cli/contexts"
	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
)

// run is for commands that connect to nothing.
func run(t *testing.T, dir string, env map[string]string, input, command string) (code int, printed string) {
	var out strings.Builder
	stream := terminal.New(&out, false)
	code = Run(t.Context(),
		session.Process{In: strings.NewReader(input), Out: stream, Err: stream, Contexts: contexts.Store{Dir: dir},
			Getenv: func(name string) string { return env[name] }}, strings.Fields(command))
	return code, out.String()
}

func TestWhichClusterCounts(t *testing.T) {
	dir := t.TempDir()
	for _, command := range []string{
		"a --url http://a --service-url pulsar://a --token-file - --use", "b --url http://b --user me --password-file -",
	} {
		if code, out := run(t, dir, nil, "s3cret\r\n", "contexts add "+command); code != 0 {
			t.Fatal(out)
		}
	}
	type env = map[string]string
	for _, c := range []struct {
		flags string
		env   env
		want  string
	}{
		{"", env{"PULSAR_CLIENT_CONF": dir + "/b.conf"}, "http://a pulsar://a a token"},
		{"", env{"GEMINGA_CONTEXT": "b", "GEMINGA_TOKEN": "s3cret"}, "http://b  the password of me"},
		{"", env{"GEMINGA_URL": "http://c"}, "http://c  none"},
		{"--url http://c", env{"GEMINGA_CONTEXT": "b"}, "http://c  none"},
		{"--url http://c", env{"GEMINGA_TOKEN": "s3cret"}, "http://c  a token"},
		{"--context a --url http://c", nil, "http://c  a token"},
		{"--client-conf " + dir + "/b.conf --token-file f", nil, "http://b  the token in f"},
	} {
		var shown struct{ URL, ServiceURL, Credentials string }
		_, out := run(t, dir, c.env, "", "contexts show -o json "+c.flags)
		json.Unmarshal([]byte(out), &shown)
		if got := shown.URL + " " + shown.ServiceURL + " " + shown.Credentials; got != c.want || strings.Contains(out, "s3cret") {
			t.Errorf("%+v: %s", c, out)
		}
	}
	if _, out := run(t, dir, nil, "", "contexts list"); !strings.Contains(out, "a *") || strings.Contains(out, "s3cret") {
		t.Error(out)
	}
}

func TestMistakesSayWhatToDo(t *testing.T) {
	for command, words := range map[string]string{
		"topcs":                         "Did you mean geminga topics?",
		"topics crate x":                "Did you mean geminga topics create?",
		"consume t":                     "give a SUBSCRIPTION",
		"consume t s --count 0":         "more than 0",
		"topics show a b":               `unexpected argument "b"`,
		"tail t --since yesterday":      "give an age",
		"tail a/b":                      "A topic is written",
		"top -o yaml":                   "one of text, json",
		"produce t -p x m":              "NAME=VALUE",
		"policies set t ttl 1h":         "--help lists them",
		"subscriptions reset t s":       "--to is earliest",
		"permissions grant a/b r read":  "produce and consume",
		"groups reset g":                "give --to or --shift",
		"groups reset g --to -5":        "--shift is a number",
		"configs set t retention.ms":    "NAME=VALUE",
		"topics create t --retention 7": "not a duration",
		"tail t --offset -1":            "whole number, 0 or more",
		"restore":                       "BACKUP is missing",
		"restore b --topic=":            "--topic is empty",
		"restore b --namespace=":        "--namespace is empty",
		"backup lst":                    "Did you mean geminga backup list?",
		"contexts add c":                "give --url",
		"contexts list --nope":          "unknown flag",
	} {
		// No broker is asked; if one were, the missing token would end that before a connection is made.
		code, out := run(t, t.TempDir(), map[string]string{"GEMINGA_TOKEN": "no token"}, "", command)
		if code != 2 || !strings.Contains(out, words) {
			t.Errorf("%s ends with %d: %s", command, code, out)
		}
	}
}
