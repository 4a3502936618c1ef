package settings

import (
	"slices"
	"strings"
	"unicode"
)

// secretName tells by the name, which is all that is known of the settings of Pulsar and BookKeeper that nothing here reads.
func secretName(name string) bool {
	name = strings.ToLower(name)
	if strings.HasSuffix(name, "path") || strings.HasSuffix(name, "file") {
		return false
	}
	words := []string{"secret", "password", "credential", "authenticationparameters", "pluginparams", "basicauthconf"}
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(name, w) })
}

// Redact masks the value in name=value if it is a secret. The text may begin with --set=, and have another separator by mistake.
func Redact(text string) string {
	for _, flag := range []string{"--set=", "-set="} {
		if rest, ok := strings.CutPrefix(text, flag); ok {
			return flag + Redact(rest)
		}
	}
	trimmed := strings.TrimSpace(text)
	end := strings.IndexFunc(trimmed, func(r rune) bool { return r == '=' || r == ':' || unicode.IsSpace(r) })
	if end < 0 || !secretName(trimmed[:end]) {
		return text
	}
	return trimmed[:end] + "=" + masked
}

// RedactArgument returns a stray argument as an error may show it. After a secret setting it may be that value, or its rest.
func RedactArgument(argument string, sets []string) string {
	if len(sets) > 0 {
		if name, _, _ := strings.Cut(sets[len(sets)-1], "="); secretName(name) {
			return masked
		}
	}
	return Redact(argument)
}

// hideStraySecrets masks what reads as an unknown name because base64 ends with =: a secret after another separator, or
// on a line of its own.
func (l *loading) hideStraySecrets(given []line) {
	for i, g := range given {
		if l.named[g.name] != nil {
			continue
		}
		given[i].name = Redact(g.name)
		foreign, _, _ := l.set.foreign.find(g.name)
		if !foreign && i > 0 && secretName(given[i-1].name) && strings.Trim(g.value, "=") == "" {
			given[i].name = masked + " (" + g.source + ")"
		}
	}
}
