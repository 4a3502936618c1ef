package keyspace

import (
	"strings"
	"testing"

	"geminga/pkg/storage/metadata"
)

func TestAKeyMustHaveTheLayoutOfItsKind(t *testing.T) {
	var table Table
	err := table.Declare(Feature{Kinds: []Kind{
		{Name: "one", Key: "/a", Owner: Cluster},
		{Name: "named", Key: "/ab/<name>", Owner: Cluster},
		{Name: "nested", Key: "/ab/c/<tenant>/...", Owner: Tenant},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		"/a": "one", "/ab/x": "named", "/ab/c": "named", "/ab/c/t/1": "nested", "/ab/c/t/1/2": "nested",
		"": "", "/": "", "a": "", "/ab": "", "/a/x": "", "/ab/x/y": "", "/ab/c/t": "", "/abc/x": "",
	} {
		got := ""
		if table.CheckKey(key) == nil {
			got = table.Of(key).Name
		}
		if got != want {
			t.Errorf("%q is of the kind %q, want %q", key, got, want)
		}
	}
}

func TestDeclarationsThatCouldNotWorkAreRefused(t *testing.T) {
	for want, kinds := range map[string][]Kind{
		"needs a name, an owner": {{Name: "x", Key: "/x"}},
		"the same prefix":        {{Name: "x", Key: "/x/<a>", Owner: Cluster}, {Name: "y", Key: "/x/<a>/<b>", Owner: Cluster}},
		"do not begin with":      {{Name: "x", Key: "/x/<topic>", Owner: Topic}},
		"no function to delete":  {{Name: "x", Key: "/x/<tenant>", Owner: Tenant, Delete: ByFeature}},
		"which would stay":       {{Name: "x", Key: "/x/<tenant>", Owner: Tenant, Value: File}},
		"only records":           {{Name: "x", Key: "/x/<tenant>/<namespace>/<topic>", Owner: Topic, Value: File, Delete: WithTopic}},
	} {
		if err := new(Table).Declare(Feature{Kinds: kinds}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v gives %v, want %q", kinds, err, want)
		}
	}
}

func TestTheFormatFollowsTheKeys(t *testing.T) {
	var table Table
	denies := func(item metadata.Item) bool { return string(item.Value) == "deny" }
	if err := table.Declare(Feature{Kinds: []Kind{{Name: "x", Key: "/x/<a>", Owner: Cluster, Format: 2, NeedsFormat: denies}}}); err != nil {
		t.Fatal(err)
	}
	ops := []metadata.Operation{metadata.Put("/x/1", []byte("allow")), metadata.Delete("/x/2"), metadata.Put("/y", []byte("deny"))}
	if got := table.FormatOf(ops); got != metadata.FirstFormat {
		t.Errorf("without a denial the format is %d", got)
	}
	if got := table.FormatOf(append(ops, metadata.Put("/x/3", []byte("deny")))); got != 2 {
		t.Errorf("with a denial the format is %d", got)
	}
}
