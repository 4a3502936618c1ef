package settings

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"geminga/pkg/sys/textfile"
)

// readFile reads name=value lines; "" is no file.
func readFile(path string) ([]line, error) {
	if path == "" {
		return nil, nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("settings file: %w", err)
	}
	var lines []line
	for i, text := range strings.Split(string(textfile.Clean(content)), "\n") {
		text, source := strings.TrimSpace(text), fmt.Sprintf("%s:%d", path, i+1)
		switch name, value, ok := strings.Cut(text, "="); {
		case strings.Contains(text, "\x00"):
			return nil, fmt.Errorf("%w: %s: a NUL byte: the file is no text, or mixes encodings; save it as UTF-8", ErrBadSetting, source)
		case text == "" || text[0] == '#':
		case !ok:
			return nil, fmt.Errorf("%w: %s: want name=value", ErrBadSetting, source)
		default:
			lines = append(lines, line{name: strings.TrimSpace(name), value: value, source: source})
		}
	}
	return lines, nil
}

// doubtLines warns of lines that are read as they stand, as in Pulsar, although their authors hardly mean that.
func (l *loading) doubtLines(lines []line) {
	comment, quoted := regexp.MustCompile(`\s#|#\s`), regexp.MustCompile(`^\s*(".*"|'.*')$`)
	earlier := map[*Setting]string{} // where each was set
	for _, g := range lines {
		st := l.named[g.name]
		if st == nil {
			continue
		}
		if at, twice := earlier[st]; twice {
			l.doubt("%s: %s is also set in %s; the later line counts", g.source, g.name, at)
		}
		earlier[st] = g.source
		shown := g.name + "=" + g.value
		if st.hides(g.value) {
			shown = g.name + "=" + masked
		}
		switch {
		case comment.MatchString(g.value):
			l.doubt("%s: %s: the # and what follows are part of the value; a comment needs a line of its own", g.source, shown)
		case quoted.MatchString(g.value):
			l.doubt("%s: %s: the quotes are part of the value", g.source, shown)
		case !utf8.ValidString(g.value):
			l.doubt("%s: %s: the value is not UTF-8, so it equals no name that a client sends; save the file as UTF-8", g.source, shown)
		}
	}
}
