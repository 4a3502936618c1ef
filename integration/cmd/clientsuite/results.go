package main

import (
	"fmt"
	"strings"
)

// result is the outcome of one list on one kind of server.
type result struct {
	list, on             string
	passed, failed, left int
}

// table is the results in Markdown.
func table(all []result) string {
	var b strings.Builder
	b.WriteString("| list | on | passed | failed | not applicable |\n|---|---|---|---|---|\n")
	for _, r := range all {
		fmt.Fprintf(&b, "| `%s.txt` | %s | %d | %d | %d |\n", r.list, r.on, r.passed, r.failed, r.left)
	}
	return b.String()
}
