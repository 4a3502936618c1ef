package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The tool runs only in a campaign. This test notices at once when a change of the code takes away the lines that a fault
// replaces.
func TestMutationsApply(t *testing.T) {
	for _, name := range []string{"topics/subscription", "topics/topic", "model", "backups/backup", "../cmd/internal/simulation"} {
		dir := filepath.Join("../../pkg", name)
		text, err := os.ReadFile(filepath.Join(dir, "testdata", "mutations"))
		if err != nil {
			t.Fatal(err)
		}
		for block := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
			if err := applies(dir, block); err != nil {
				t.Errorf("%s: %v:\n%s", dir, err, block)
			}
		}
	}
}

func applies(dir, block string) error {
	m, err := parse(block)
	if err != nil {
		return err
	}
	source, err := os.ReadFile(filepath.Join(dir, m.file))
	if err != nil {
		return err
	}
	_, err = m.apply(string(source))
	return err
}
