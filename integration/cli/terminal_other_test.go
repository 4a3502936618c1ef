//go:build !linux

package cli

import "testing"

func testTerminal(t *testing.T, _ broker) { t.Skip("the test opens a terminal as Linux does") }
