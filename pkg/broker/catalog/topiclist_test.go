package catalog

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/messaging/naming"
)

func TestPatterns(t *testing.T) {
	const ns = "persistent://t/n/"
	names := []string{ns + "a", ns + "ab", ns + "p-partition-0", ns + "p-partition-x"}
	for pattern, want := range map[string]string{
		ns + "a": "a", ns + "(a|ab)": "a ab", "^" + ns + "a.*?$": "a ab", "non-" + ns + "a": "a", "t/n/ab": "ab",
		`\Q` + ns + `a\E.`: "ab",
		ns + "p":           "p-partition-0", ns + "p-.*": "p-partition-x", "a.*": "", "": "",
	} {
		p, err := CompilePattern(pattern)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.ReplaceAll(strings.Join(p.Filter(names), " "), ns, ""); got != want {
			t.Errorf("%s matches %q instead of %q", pattern, got, want)
		}
	}
	for _, pattern := range []string{"(", "a(?!b)", strings.Repeat("a", maxPattern+1)} {
		if _, err := CompilePattern(pattern); !errors.Is(err, ErrBadPattern) {
			t.Errorf("%.20q: %v", pattern, err)
		}
	}
}

// BenchmarkTopicUpdate is one round of a namespace's watch with one new topic.
func BenchmarkTopicUpdate(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			set := newTopicSet(naming.NamespaceName{Tenant: "public", Namespace: "default"})
			for i := range n {
				set.stored[fmt.Sprint("topic-", i)] = true
			}
			before := set.names()[1:]
			for b.Loop() {
				names := set.names()
				_, _ = without(names, before), without(before, names)
			}
		})
	}
}
