package harness

import (
	"os"
	"slices"
	"strings"
)

// environ leaves out the variables of whoever runs the tests: no daemon is to export to their backend, or take their Pulsar's
// settings.
func environ(extra []string) []string {
	theirs := func(v string) bool { return strings.HasPrefix(v, "OTEL_") || strings.HasPrefix(v, "PULSAR_PREFIX_") }
	return append(slices.DeleteFunc(os.Environ(), theirs), extra...)
}
