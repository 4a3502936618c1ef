package registrycopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

// fakeRegistry is a registry in memory, and the transport to it.
type fakeRegistry struct {
	perSecond  int           // 0: no limit
	retryAfter func() string // the header of a 429
	noSchemas  bool          // it lacks GET /schemas, as Redpanda's does

	mu                         sync.Mutex
	versions                   []version
	configs, modes             map[string]string
	requests, inSecond, denied int
	second                     int64
}

func newFake(subjects int) *fakeRegistry {
	f := &fakeRegistry{configs: map[string]string{"": "BACKWARD"}, modes: map[string]string{"": readWriteMode}}
	for i := range subjects {
		f.add(fmt.Sprint("s/", i), i+1)
		f.configs[fmt.Sprint("s/", i)] = "FULL"
	}
	return f
}

func (f *fakeRegistry) add(subject string, id int) *version {
	number := 1
	for _, v := range f.versions {
		if v.Subject == subject {
			number = v.Version + 1
		}
	}
	f.versions = append(f.versions, version{key: key{subject, number}, ID: id, Schema: fmt.Sprintf(`{"type":"int","n":%d}`, id)})
	return &f.versions[len(f.versions)-1]
}

func (f *fakeRegistry) RoundTrip(r *http.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := httptest.NewRecorder()
	if now := time.Now().Unix(); now != f.second {
		f.second, f.inSecond = now, 0
	}
	f.requests++
	f.inSecond++
	if f.perSecond > 0 && f.inSecond > f.perSecond {
		f.denied++
		w.Header().Set("Retry-After", f.retryAfter())
		w.WriteHeader(http.StatusTooManyRequests)
	} else if answer := f.answer(r); answer == nil {
		w.WriteHeader(http.StatusNotFound)
	} else {
		_ = json.NewEncoder(w).Encode(answer)
	}
	return w.Result(), nil
}

// answer is nil for a 404.
func (f *fakeRegistry) answer(r *http.Request) any {
	parts := append(strings.Split(r.URL.EscapedPath()[1:], "/"), "", "", "")
	subject := strings.ReplaceAll(parts[1], "%2F", "/")
	visible := slices.DeleteFunc(slices.Clone(f.versions), func(v version) bool { return v.deleted && r.FormValue("deleted") != "true" })
	switch {
	case parts[0] == "config":
		return setting(r, f.configs, subject, "compatibility", "compatibilityLevel")
	case parts[0] == "mode":
		return setting(r, f.modes, subject, "mode", "mode")
	case parts[0] == "schemas" && subject == "" && !f.noSchemas:
		offset, _ := strconv.Atoi(r.FormValue("offset"))
		return visible[min(offset, len(visible)):]
	case parts[0] == "schemas" && subject == "ids":
		return slices.DeleteFunc(visible, func(v version) bool { return strconv.Itoa(v.ID) != parts[2] })
	case parts[0] != "subjects":
		return nil
	case r.Method == http.MethodPost && (f.modes[""] == importMode || f.modes[subject] == importMode):
		v := version{key: key{Subject: subject}}
		_ = json.NewDecoder(r.Body).Decode(&v)
		f.versions = append(f.versions, v)
		return v
	}
	return f.answerOnSubjects(r.Method, visible, subject, parts[3])
}

func (f *fakeRegistry) answerOnSubjects(method string, visible []version, subject, number string) any {
	names, numbers := map[string]bool{}, []int{}
	for _, v := range visible {
		names[v.Subject] = true
		if v.Subject != subject {
			continue
		}
		numbers = append(numbers, v.Version)
		if strconv.Itoa(v.Version) == number {
			if method == http.MethodDelete {
				f.versions[slices.IndexFunc(f.versions, func(o version) bool { return o.key == v.key })].deleted = true
			}
			return v
		}
	}
	switch {
	case subject == "":
		return slices.Collect(maps.Keys(names))
	case number == "" && method == http.MethodGet && len(numbers) > 0:
		return numbers
	}
	return nil
}

func setting(r *http.Request, all map[string]string, subject, inRequest, inAnswer string) any {
	switch r.Method {
	case http.MethodPut:
		var body map[string]string
		_ = json.NewDecoder(r.Body).Decode(&body)
		all[subject] = body[inRequest]
	case http.MethodDelete:
		delete(all, subject)
	}
	if all[subject] == "" {
		return nil
	}
	return map[string]string{inAnswer: all[subject]}
}

type fakeJournal map[string]string

func (j fakeJournal) Get(name string) string { return j[name] }

func (j fakeJournal) Set(_ context.Context, entries map[string]string) error {
	maps.Copy(j, entries)
	return nil
}

func copierOf(t *testing.T, source, target *fakeRegistry) *Copier {
	open := func(f *fakeRegistry) *Registry {
		r, err := newRegistry(Options{URL: "http://127.0.0.1", Patience: time.Minute}, f)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	return NewCopier(open(source), open(target), fakeJournal{})
}

func everySubject(string) bool { return true }

func round(t *testing.T, c *Copier) *Difference {
	t.Helper()
	d, err := c.Compare(t.Context(), everySubject)
	if err == nil {
		err = d.CompareConfigs(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	if refused, err := d.Apply(t.Context()); err != nil || len(refused) > 0 {
		t.Fatal(refused, err)
	}
	return d
}

func (f *fakeRegistry) String() string {
	var lines []string
	for _, v := range f.versions {
		lines = append(lines, fmt.Sprint(v.key, v.ID, v.Schema, v.deleted))
	}
	slices.Sort(lines)
	return fmt.Sprint(lines, f.configs)
}

func TestAHostedRegistryIsCopiedWithinItsRateLimit(t *testing.T) {
	const subjects = 300
	for name, c := range map[string]struct {
		retryAfter func() string
		noSchemas  bool
		perSubject int // requests
		takes      time.Duration
	}{
		"seconds": {func() string { return "3" }, false, 1, 12 * time.Second},
		"a date": {func() string { return time.Now().Add(2 * time.Second).UTC().Format(http.TimeFormat) }, false, 1,
			8 * time.Second},
		"no header":            {func() string { return "" }, false, 1, 4 * time.Second},
		"without GET /schemas": {func() string { return "1" }, true, 4, 16 * time.Second},
	} {
		bubble.Test(t, func(t *testing.T) {
			source, target, began := newFake(subjects), newFake(0), time.Now()
			source.perSecond, source.retryAfter, source.noSchemas = 75, c.retryAfter, c.noSchemas
			source.add("s/1", 400).deleted = true
			copier := copierOf(t, source, target)
			round(t, copier)
			served, took := source.requests-source.denied, time.Since(began)
			if served > c.perSubject*subjects+10 || source.denied > requestsAtOnce*(served/75+1) || took != c.takes {
				t.Errorf("%s: %d requests were served and %d refused, in %v", name, served, source.denied, took)
			}
			source.add("s/200", 401)
			source.add("new", 7)
			source.requests, source.denied = 0, 0
			round(t, copier)
			if served := source.requests - source.denied; served > 30 || source.String() != target.String() {
				t.Errorf("%s: a later round takes %d requests, or the registries differ", name, served)
			}
		})
	}
}

func TestALongRetryAfterIsObeyedWithoutWaiting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := newFake(1)
		source.perSecond, source.retryAfter = 1, func() string { return "3600" }
		copier := copierOf(t, source, newFake(0))
		for range 3 {
			if _, err := copier.Compare(t.Context(), everySubject); !errors.Is(err, ErrUnreachable) || source.requests != 2 {
				t.Fatal(source.requests, err)
			}
		}
	})
}

func TestOnlyChangesOfTheSourceAreCopied(t *testing.T) {
	source, target := newFake(3), newFake(0)
	copier := copierOf(t, source, target)
	round(t, copier)
	target.configs["s/0"], source.configs["s/0"], source.configs["s/1"] = "NONE", "FORWARD", "FORWARD"
	target.versions = target.versions[:2]
	d := round(t, copier)
	if len(d.Kept) != 2 || len(target.versions) != 2 || target.configs["s/0"] != "NONE" || target.configs["s/1"] != "FORWARD" {
		t.Error(d.Kept, target)
	}
}

func TestNewSchemasReturn(t *testing.T) {
	source, target := newFake(2), newFake(0)
	copier := copierOf(t, source, target)
	round(t, copier)
	source.modes["s/0"] = "READONLY"
	target.add("shared", 3)
	target.add("s/0", 4).References = []reference{{"shared", key{"shared", 1}}}
	target.add("other", 5)
	target.add("s/1", 6)
	source.add("taken", 6).Schema = `"long"`
	r, err := copier.Back(t.Context(), func(subject string) bool { return strings.HasPrefix(subject, "s/") })
	if err != nil {
		t.Fatal(err)
	}
	refused, err := r.Apply(t.Context())
	got := fmt.Sprint(r.Missing, r.Conflicts, refused, err, source.modes, len(source.versions))
	if got != "[shared version 1 s/0 version 2] [s/1 version 2 with id 6] [] <nil> map[:READWRITE s/0:READONLY] 5" {
		t.Error(got)
	}
}
