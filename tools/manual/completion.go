package main

import (
	"fmt"
	"slices"
	"strings"
)

// In all three shells the command is the words before the first flag. The value of --set is completed with the names
// of settings, and that of any other flag with files.

func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

func fishQuote(s string) string { return quote(strings.ReplaceAll(s, `\`, `\\`)) }

func join(items []item, format func(item) string) string {
	var words []string
	for _, it := range items {
		words = append(words, format(it))
	}
	return strings.Join(words, " ")
}

func name(it item) string { return it.name }

func (c command) flagsWithValue() string {
	return join(slices.DeleteFunc(slices.Clone(c.flags), func(f item) bool { return f.value == "" }), name)
}

func (p *program) bash() string {
	var cases strings.Builder
	for _, c := range p.commands {
		fmt.Fprintf(&cases, "\t'%s') words='%s' valued='%s' ;;\n", c.path,
			join(slices.Concat(c.subcommands, c.flags), name), c.flagsWithValue())
	}
	return fmt.Sprintf(`_%[1]s() {
	local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} cmd= word words= valued=
	for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
		[[ $word == -* ]] && break
		cmd+=${cmd:+ }$word
	done
	case $cmd in
%[2]s	esac
	if [[ $cur == = ]]; then
		cur=
	elif [[ $prev == = ]]; then
		prev=${COMP_WORDS[COMP_CWORD-2]}
	fi
	if [[ $prev == --set ]]; then
		words='%[3]s'
		compopt -o nospace 2>/dev/null
	elif [[ " $valued " == *" $prev "* || ${COMP_WORDS[COMP_CWORD]} == = ]]; then
		words=
	fi
	COMPREPLY=($(compgen -W "$words" -- "$cur"))
}
complete -o default -F _%[1]s %[1]s
`, p.name, &cases, join(p.settings, func(s item) string { return s.name + "=" }))
}

func (p *program) zsh() string {
	described := func(it item) string { return quote(it.name + ":" + it.doc) }
	var cases strings.Builder
	for _, c := range p.commands {
		fmt.Fprintf(&cases, "'%s') choices=(%s) valued=(%s) ;;\n", c.path,
			join(slices.Concat(c.subcommands, c.flags), described), c.flagsWithValue())
	}
	return fmt.Sprintf(`#compdef %s
local cmd word prev=$words[CURRENT-1]
local -a choices valued
for word in $words[2,CURRENT-1]; do
	[[ $word == -* ]] && break
	cmd+=${cmd:+ }$word
done
case $cmd in
%sesac
compset -P 1 '[-]-*=' && prev=${IPREFIX%%=}
if [[ $prev == --set ]] && ! compset -P 1 '*='; then
	choices=(%s)
	_describe setting choices -S =
elif (( $valued[(Ie)$prev] )); then
	_files
else
	_describe 'command or flag' choices
fi
`, p.name, &cases, join(p.settings, described))
}

func (p *program) fish() string {
	var b strings.Builder
	fmt.Fprintf(&b, `function __%[1]s_in
	set -l cmd
	for word in (commandline -opc)[2..]
		string match -q -- '-*' $word; and break
		set -a cmd $word
	end
	test "$cmd" = "$argv"
end
function __%[1]s_settings
	printf '%%s=\t%%s\n' %[2]s
end
complete -c %[1]s -f
`, p.name, join(p.settings, func(s item) string { return s.name + " " + fishQuote(s.doc) }))
	for _, c := range p.commands {
		head := fmt.Sprintf("complete -c %[1]s -n '__%[1]s_in %s'", p.name, c.path)
		for _, sub := range c.subcommands {
			fmt.Fprintf(&b, "%s -a %s -d %s\n", head, sub.name, fishQuote(sub.doc))
		}
		for _, f := range c.flags {
			value := ""
			if f.name == "--set" {
				value = fmt.Sprintf(" -x -a '(__%s_settings)'", p.name)
			} else if f.value != "" {
				value = " -r -F"
			}
			fmt.Fprintf(&b, "%s -l %s%s -d %s\n", head, strings.TrimPrefix(f.name, "--"), value, fishQuote(f.doc))
		}
	}
	return b.String()
}
