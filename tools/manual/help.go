package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

type program struct {
	binary, name string
	commands     []command // the program itself first, and each before its subcommands
	settings     []item
}

type command struct {
	path        string // the words after the program's name
	doc         string
	subcommands []item
	flags       []item
}

// item is a subcommand, a flag with its dashes, or a setting.
type item struct {
	name, doc string
	value     string // a flag's type, empty for a switch; a setting's default and unit
}

var (
	commandList = regexp.MustCompile(`(?m)^commands:\n(?:  .*\n)+`)
	commandLine = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) +(.+)$`)
	flagLines   = regexp.MustCompile(`(?m)^  -([\w-]+) ?([^\t\n]*)((?:(?:\n    )?\t.*)+)`)
	settingLine = regexp.MustCompile(`(?m)^# (.*)\n# (default .*)\n([\w.]+)=`)
)

func readProgram(binary string) (*program, error) {
	p := &program{binary: binary, name: filepath.Base(binary)}
	if err := p.readCommand(nil, ""); err != nil {
		return nil, err
	}
	config, err := p.run("config")
	if err != nil {
		return nil, err
	}
	for _, m := range settingLine.FindAllStringSubmatch(config, -1) {
		p.settings = append(p.settings, item{name: m[3], doc: m[1], value: m[2]})
	}
	if len(p.commands) == 1 || len(p.settings) == 0 {
		return nil, fmt.Errorf("%s lists no commands or no settings", binary)
	}
	return p, nil
}

func (p *program) readCommand(words []string, doc string) error {
	help, err := p.run(append(slices.Clone(words), "-h")...)
	if err != nil {
		return err
	}
	c := command{path: strings.Join(words, " "), doc: doc}
	if len(words) == 0 {
		c.doc, _, _ = strings.Cut(strings.TrimPrefix(help, p.name+": "), "\n")
		c.flags = []item{
			{name: "--help", doc: "list the commands, or after a command its flags"}, {name: "--version", doc: "print the version"},
		}
	}
	for _, m := range flagLines.FindAllStringSubmatch(help, -1) {
		c.flags = append(c.flags, item{name: "--" + m[1], value: m[2], doc: strings.Join(strings.Fields(m[3]), " ")})
	}
	for _, m := range commandLine.FindAllStringSubmatch(commandList.FindString(help), -1) {
		c.subcommands = append(c.subcommands, item{name: m[1], doc: m[2]})
	}
	p.commands = append(p.commands, c)
	for _, sub := range c.subcommands {
		if slices.Contains(words, sub.name) {
			return fmt.Errorf("%s %s -h lists %s as its own subcommand", p.name, c.path, sub.name)
		}
		if err := p.readCommand(append(slices.Clone(words), sub.name), sub.doc); err != nil {
			return err
		}
	}
	return nil
}

func (p *program) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.binary, args...)
	cmd.Env = []string{} // the builder's settings are not the defaults
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return string(out), nil
}
