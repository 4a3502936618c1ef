package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestListeners(t *testing.T) {
	for value, want := range map[string]string{
		"": "map[]",
		"in:pulsar://a:1, out : pulsar://[::1]:2,":          "map[in:pulsar://a:1 out:pulsar://[::1]:2]",
		"in:pulsar+ssl://a:2,in:pulsar://a:1,in:http://a:3": "map[in:pulsar://a:1]",
		"pulsar://a:1":                    "is not name:",
		"in:a:1":                          "is not name:",
		"in:pulsar://a:1,in:pulsar://b:1": "has two",
	} {
		var parsed map[string]string
		err := listeners(&parsed)(value)
		if err == nil && fmt.Sprint(parsed) != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want %s", value, parsed, err, want)
		}
	}
}
