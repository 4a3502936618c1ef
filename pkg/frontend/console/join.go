package console

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// joinStyles returns a style sheet with those that it imports in their place. They are in its folder, so their URLs stay right.
func joinStyles(source fs.FS, name string) ([]byte, error) {
	text, err := fs.ReadFile(source, name)
	var joined []byte
	for line := range strings.Lines(string(text)) {
		content := []byte(line)
		if imported, ok := strings.CutPrefix(strings.TrimSpace(line), `@import "`); ok {
			if content, err = fs.ReadFile(source, path.Join(path.Dir(name), strings.TrimSuffix(imported, `";`))); err != nil {
				return nil, err
			}
		}
		joined = append(joined, content...)
	}
	return joined, err
}

// joinModules returns one module that does what the named one does with all that it imports. Each becomes a function that
// returns its exports, and runs after those that it imports.
//
// That is the same only for the forms below, each at the start of a line, and without cycles. Everything else is an error.
//
//	import { a, b } from './relative.js';
//	export const, class, function or async function, with one name
func joinModules(source fs.FS, name string) ([]byte, error) {
	j := &joiner{
		source: source, finished: map[string]bool{}, joined: []byte("const $modules = {};\n"),
		imports: regexp.MustCompile(`^import (\{ \w+(?:, \w+)* \}) from '(\.[^']+)';\s*$`),
		exports: regexp.MustCompile(`^export (?:const|class|function|async function) (\w+)`),
	}
	err := j.add(name)
	return j.joined, err
}

type joiner struct {
	source           fs.FS
	imports, exports *regexp.Regexp
	finished         map[string]bool // false while a module's imports are added
	joined           []byte
}

func (j *joiner) add(name string) error {
	if finished, begun := j.finished[name]; finished {
		return nil
	} else if begun {
		return fmt.Errorf("%s is in a cycle of imports", name)
	}
	j.finished[name] = false
	text, err := fs.ReadFile(j.source, name)
	if err != nil {
		return err
	}
	var body strings.Builder
	var exported []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "import ") && !strings.HasPrefix(line, "export ") {
			body.WriteString(line)
		} else if m := j.exports.FindStringSubmatch(line); m != nil {
			exported = append(exported, m[1])
			body.WriteString(strings.TrimPrefix(line, "export "))
		} else if m := j.imports.FindStringSubmatch(line); m != nil {
			imported := path.Join(path.Dir(name), m[2])
			if err := j.add(imported); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			fmt.Fprintf(&body, "const %s = $modules[%q];\n", m[1], imported)
		} else {
			return fmt.Errorf("%s: this form of import or export cannot be joined: %s", name, strings.TrimSpace(line))
		}
	}
	j.finished[name] = true
	j.joined = fmt.Appendf(j.joined, "\n$modules[%q] = (function () {\n%s\nreturn { %s };\n})();\n", name, body.String(), strings.Join(exported, ", "))
	return nil
}
