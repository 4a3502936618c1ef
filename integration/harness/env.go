package harness

import (
	"os"
	"slices"
	"strings"
)

// environ leaves out the OTEL_* variables of whoever runs the tests: no daemon is to export to their backend.
func environ(extra []string) []string {
	return append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "OTEL_") }), extra...)
}
