package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geminga/integration/internal/testkit"
)

// TestQuickStart runs docs/start/first-program.md as it is written: the command that starts the server is `make run`, the program
// is the first Go block. Only the ports differ, so that the test does not collide with a server that runs already.
func TestQuickStart(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/start/first-program.md")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```go\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal("the page has no Go program")
	}
	const port = "localhost:6650"
	if !strings.Contains(string(block[1]), port) {
		t.Fatalf("the program does not connect to %s", port)
	}
	if !strings.Contains(string(page), "make run") {
		t.Fatal("the page does not say make run")
	}
	p, url := testkit.StartStandalone(t)
	program := strings.ReplaceAll(string(block[1]), port, strings.TrimPrefix(url, "pulsar://"))

	//nolint:usetesting // it has to lie in this module
	dir, err := os.MkdirTemp(".", "quickstart-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "go", "run", "./"+dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, out, p.Tail(20))
	}
	if !strings.Contains(string(out), "hello, Geminga") {
		t.Errorf("the program printed %q", out)
	}
}
