package migration

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
)

// side is one of the two clusters.
type side struct {
	t               *testing.T
	admin           *adminclient.Client
	*client.Options // of the binary protocol
}

// do sends lines "METHOD path [body]", whose paths are below /admin/v2.
func (s side) do(script string, args ...any) {
	s.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(fmt.Sprintf(script, args...))) {
		var body any
		words := strings.SplitN(strings.TrimSpace(line), " ", 3)
		if len(words) == 3 {
			body = json.RawMessage(words[2])
		}
		if err := s.admin.Do(s.t.Context(), words[0], "/admin/v2/"+words[1], body, nil); err != nil {
			s.t.Fatalf("%s: %v", line, err)
		}
	}
}

// get returns an answer with its members and its lists of names sorted.
func (s side) get(path string) string {
	s.t.Helper()
	var value any
	if err := s.admin.Do(s.t.Context(), "GET", "/admin/v2/"+path, nil, &value); err != nil {
		return fmt.Sprint(adminclient.StatusOf(err), " ", err)
	}
	text := string(testkit.Must[[]byte](s.t)(json.Marshal(value)))
	return regexp.MustCompile(`\["[^][]*"\]`).ReplaceAllStringFunc(text, func(list string) string {
		return "[" + strings.Join(slices.Sorted(strings.SplitSeq(strings.Trim(list, "[]"), ",")), ",") + "]"
	})
}

// has checks lines "path => a part of the answer".
func (s side) has(script string) {
	s.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		path, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		if got := s.get(path); !strings.Contains(got, want) {
			s.t.Errorf("%s is %s, want %s", path, got, want)
		}
	}
}

// remember returns a function that checks that the answers are the same again.
func (s side) remember(paths ...string) (check func()) {
	before := map[string]string{}
	for _, path := range append(paths, "clusters", "tenants/acme", "tenants/public", "namespaces/public/default",
		"brokers/configuration/values") {
		before[path] = s.get(path)
	}
	return func() {
		s.t.Helper()
		for path, want := range before {
			if got := s.get(path); got != want {
				s.t.Errorf("%s is not restored:\n%s\nwas\n%s", path, got, want)
			}
		}
		s.has(`brokers/configuration/runtime => "replicationStartAt":"latest"`)
	}
}
