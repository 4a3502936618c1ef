package pkg

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock = regexp.MustCompile("(?s)```.*?```")
	anyCode   = regexp.MustCompile("(?s)```.*?```|`[^`]+`")
)

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// pages returns the text of each Markdown page by its path.
func pages(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, pattern := range []string{"../*.md", "../docs/*.md", "../docs/*/*.md", "../docs/*/*/*.md", "../integration/*/*.md"} {
		paths, _ := filepath.Glob(pattern)
		if len(paths) == 0 {
			t.Fatalf("no page matches %s", pattern)
		}
		for _, path := range paths {
			all[path] = readText(t, path)
		}
	}
	return all
}

// captures returns the first group of each match.
func captures(pattern, text string) []string {
	var out []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		out = append(out, m[1])
	}
	return out
}

// anchors returns the names that GitHub gives to the headings of a page.
func anchors(page string) []string {
	punctuation := regexp.MustCompile(`[^\pL\pN _-]`)
	names := captures(`(?m)^#+ (.+)`, codeBlock.ReplaceAllString(page, ""))
	for i, heading := range names {
		names[i] = strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	}
	return names
}

func TestDocsLinks(t *testing.T) {
	all := pages(t)
	linked := map[string]bool{"../README.md": true}
	for path, text := range all {
		for _, link := range captures(`\]\(([^):]+)\)`, anyCode.ReplaceAllString(text, "")) {
			file, anchor, _ := strings.Cut(link, "#")
			target := path
			if file != "" {
				target = filepath.Join(filepath.Dir(path), file)
				linked[target] = true
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s: %v", path, link, err)
			} else if anchor != "" && !slices.Contains(anchors(all[target]), anchor) {
				t.Errorf("%s links to %s: no such heading", path, link)
			}
		}
	}
	for path := range all {
		if strings.HasPrefix(path, "../docs/") && !linked[path] {
			t.Errorf("no page links to %s", path)
		}
	}
}

// rulesOf returns the rules that these arguments of make need: "test WHAT=fuzz" needs test and test.fuzz.
func rulesOf(args string) []string {
	var targets, parts []string
	for _, word := range strings.Fields(regexp.MustCompile(`'[^']*'`).ReplaceAllString(args, "")) {
		if part, ok := strings.CutPrefix(word, "WHAT="); ok {
			for _, target := range targets {
				parts = append(parts, target+"."+part)
			}
		} else if !strings.Contains(word, "=") && word[0] != '-' {
			targets = append(targets, word)
		}
	}
	return append(targets, parts...)
}

func TestDocsMakeTargets(t *testing.T) {
	defined := captures(`(?m)^([a-z][\w.-]*):`, readText(t, "../Makefile"))
	checked := 0
	for path, text := range pages(t) {
		code := strings.Join(anyCode.FindAllString(text, -1), "\n")
		for _, args := range captures("(?m)(?:^|`|&& )(?:\\w+=\\S+ )*make ([^`#&|;)\n]+)", code) {
			for _, rule := range rulesOf(args) {
				checked++
				if !slices.Contains(defined, rule) {
					t.Errorf("%s says make %s: the Makefile has no rule %s", path, args, rule)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("the pages name no target")
	}
}
