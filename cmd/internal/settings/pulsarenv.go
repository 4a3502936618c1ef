package settings

import (
	"slices"
	"strings"
)

// PulsarPrefix stands before a setting's name in the environment of Pulsar's containers.
const PulsarPrefix = "PULSAR_PREFIX_"

// pulsarVariables returns the variables with PulsarPrefix whose settings none of our own sources names.
func (l *loading) pulsarVariables(environ []string, own []line) (lines []line) {
	last := map[string]line{}
	for _, g := range own {
		last[g.name] = g
	}
	for _, kv := range environ {
		variable, value, _ := strings.Cut(kv, "=")
		name, prefixed := strings.CutPrefix(variable, PulsarPrefix)
		switch winner, named := last[name]; {
		case !prefixed:
		case !named:
			lines = append(lines, line{name: name, value: value, source: "environment " + variable, mayBeUnknown: true})
		case strings.TrimSpace(winner.value) != strings.TrimSpace(value):
			l.doubt("environment %s has no effect, because %s gives another value; %s would win over a file", variable,
				winner.source, EnvPrefix+name)
		}
	}
	return lines
}

// doubtBareVariables warns of variables that are called like a setting, which Pulsar's containers take too.
func (l *loading) doubtBareVariables(environ []string, given []line) {
	for _, kv := range environ {
		name, _, _ := strings.Cut(kv, "=")
		if l.named[name] != nil && !slices.ContainsFunc(given, func(g line) bool { return g.name == name }) {
			l.doubt("environment %s has no effect: call it %s", name, EnvPrefix+name)
		}
	}
}
