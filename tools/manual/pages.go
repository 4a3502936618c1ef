package main

import (
	"fmt"
	"strings"
	"unicode"
)

// roff escapes one line of text.
func roff(text string) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == '-':
			b.WriteString(`\-`)
		case r == '.' && i == 0:
			b.WriteString(`\&.`)
		case r == '\\':
			b.WriteString(`\e`)
		case r == '\'':
			b.WriteString(`\(aq`)
		case r > unicode.MaxASCII:
			fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

func newPage(name string, section int, date, doc string) *strings.Builder {
	b := &strings.Builder{}
	fmt.Fprintf(b, ".TH %s %d %q Geminga\n.nh\n.ad l\n.SH NAME\n%s \\- %s\n", strings.ToUpper(name), section, date, name, roff(doc))
	return b
}

func (p *program) commandsPage(date string) string {
	b := newPage(p.name, 1, date, p.commands[0].doc)
	fmt.Fprintf(b, ".SH SYNOPSIS\n.B %s\n.I command\n.RI [ flags ]\n.SH OPTIONS\n", p.name)
	writeFlags(b, p.commands[0])
	b.WriteString(".SH COMMANDS\n")
	for _, c := range p.commands[1:] {
		fmt.Fprintf(b, ".SS %s %s\n%s\n", p.name, roff(c.path), roff(c.doc))
		writeFlags(b, c)
	}
	fmt.Fprintf(b, `.SH SIGNALS
SIGTERM and SIGINT stop the daemon cleanly.
A second signal ends it at once.
.SH SEE ALSO
.BR %s.conf (5),
and the manual in
.IR share/doc/geminga .
`, p.name)
	return b.String()
}

func writeFlags(b *strings.Builder, c command) {
	for _, f := range c.flags {
		fmt.Fprintf(b, ".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", roff(f.name), roff(f.value), roff(f.doc))
	}
}

func (p *program) settingsPage(date string) string {
	b := newPage(p.name+".conf", 5, date, "settings of "+p.name)
	b.WriteString(`.SH DESCRIPTION
The file that \fB\-\-conf\fR names has one \fIname\fR=\fIvalue\fR on each line.
A line that begins with # is a comment, and an empty value is the default.
The variable \fBGEMINGA_\fIname\fR overrides the file, and \fB\-\-set\fR overrides both.
.SH SETTINGS
`)
	for _, s := range p.settings {
		fmt.Fprintf(b, ".TP\n\\fB%s\\fR (%s)\n%s\n", s.name, roff(s.value), roff(s.doc))
	}
	fmt.Fprintf(b, ".SH SEE ALSO\n.BR %s (1)\n", p.name)
	return b.String()
}
