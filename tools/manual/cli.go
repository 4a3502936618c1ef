package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
)

// cliCommand is what geminga __describe prints.
type cliCommand struct {
	Path, Usage, Short, Long, Example string
	Flags                             []struct{ Name, Shorthand, Value, Usage, Default string }
	Commands                          []cliCommand
}

// cliFiles returns a page for the command line, one for each of its first words, and the completion that it prints itself.
func cliFiles(binary, date string) (map[string]string, error) {
	p := &program{binary: binary, name: filepath.Base(binary)}
	text, err := p.run("__describe")
	if err != nil {
		return nil, err
	}
	var root cliCommand
	if err := json.Unmarshal([]byte(text), &root); err != nil || len(root.Commands) == 0 {
		return nil, fmt.Errorf("%s describes no commands: %v", binary, err)
	}
	files := map[string]string{"man/man1/" + root.pageName() + ".1": root.rootPage(date)}
	for _, c := range root.Commands {
		files["man/man1/"+c.pageName()+".1"] = c.page(date)
	}
	for shell, path := range completionPaths {
		files[fmt.Sprintf(path, p.name)], err = p.run("completion", shell)
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

func (c cliCommand) pageName() string { return strings.ReplaceAll(c.Path, " ", "-") }

func (c cliCommand) rootPage(date string) string {
	b := newPage(c.Path, 1, date, c.Short)
	fmt.Fprintf(b, ".SH SYNOPSIS\n.B %s\n.I command\n.RI [ flags ]\n.SH DESCRIPTION\n", c.Path)
	writeText(b, c.Long)
	b.WriteString(".SH EXAMPLES\n")
	writeText(b, c.Example)
	b.WriteString(".SH COMMANDS\n")
	for _, sub := range c.Commands {
		fmt.Fprintf(b, ".TP\n.BR %s (1)\n%s\n", roff(sub.pageName()), roff(sub.Short))
	}
	b.WriteString(".SH OPTIONS\n")
	c.writeFlags(b)
	b.WriteString(".SH SEE ALSO\n.BR brokerd (1),\nand the manual in\n.IR share/doc/geminga/docs/guides/cli.md .\n")
	return b.String()
}

func (c cliCommand) page(date string) string {
	b := newPage(c.pageName(), 1, date, c.Short)
	commands, section := c.Commands, "COMMANDS"
	if len(commands) == 0 {
		commands, section = []cliCommand{c}, "DESCRIPTION"
	}
	fmt.Fprintf(b, ".SH %s\n", section)
	for _, sub := range commands {
		fmt.Fprintf(b, ".SS %s\n", roff(sub.Usage))
		writeText(b, cmp.Or(sub.Long, sub.Short+"."))
		writeText(b, sub.Example)
		sub.writeFlags(b)
	}
	b.WriteString(".SH SEE ALSO\n.BR geminga (1),\nwhich has the flags of all commands and the exit codes.\n")
	return b.String()
}

// writeText keeps the lines of a paragraph that is indented, and fills the others.
func writeText(b *strings.Builder, text string) {
	for paragraph := range strings.SplitSeq(strings.TrimRight(text, "\n"), "\n\n") {
		if paragraph == "" {
			continue
		}
		if !endsWithHeading(b.String()) {
			b.WriteString(".PP\n")
		}
		begin, end := "", ""
		if strings.ContainsAny(paragraph[:1], " \t") {
			begin, end = ".nf\n", ".fi\n"
		}
		b.WriteString(begin)
		for line := range strings.SplitSeq(paragraph, "\n") {
			b.WriteString(roff(strings.TrimPrefix(line, "#### ")) + "\n") // cobra's own help has Markdown's headings
		}
		b.WriteString(end)
	}
}

// endsWithHeading reports that a paragraph has begun already.
func endsWithHeading(page string) bool {
	last := page[strings.LastIndex(strings.TrimSuffix(page, "\n"), "\n")+1:]
	return strings.HasPrefix(last, ".SH ") || strings.HasPrefix(last, ".SS ")
}

func (c cliCommand) writeFlags(b *strings.Builder) {
	for _, f := range c.Flags {
		name, usage := "--"+f.Name, f.Usage
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if f.Default != "" {
			usage += " (default " + f.Default + ")"
		}
		fmt.Fprintf(b, ".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", roff(name), roff(f.Value), roff(usage))
	}
}
