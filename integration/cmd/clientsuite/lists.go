package main

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// test is a line of a list.
type test struct {
	name   string
	tries  int
	fast   bool
	reason string // not applicable; empty: to be run
}

// list is the tests of one file.
type list struct {
	pkg           string // directory in the client's module
	serial        bool
	authenticated bool
	slow          bool
	tests         []test
}

// findLists returns the files that comma-separated patterns match.
func findLists(patterns string) (paths []string, err error) {
	for pattern := range strings.SplitSeq(patterns, ",") {
		found, err := filepath.Glob(pattern)
		if err != nil {
			return nil, fmt.Errorf("-lists %s: %w", pattern, err)
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("-lists %s: no such file", pattern)
		}
		paths = append(paths, found...)
	}
	return paths, nil
}

// readList reads a list: a test per line; # begins a comment. In front of the name, "+ " marks a test of the fast part;
// "- " one that is not applicable, with the reason behind; "~ " one that fails by chance whatever the broker does, with the
// reason behind. The line "package DIR" names another package than pulsar, and "serial" runs one test at a time.
// "authenticated" turns on TLS, authentication and authorization with the suite's own keys, and "slow" triples the timeout.
func readList(path string) (list, error) {
	l := list{pkg: "pulsar"}
	f, err := os.Open(path)
	if err != nil {
		return l, err
	}
	defer f.Close()
	switches := map[string]*bool{"serial": &l.serial, "authenticated": &l.authenticated, "slow": &l.slow}
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		text, _, _ := strings.Cut(lines.Text(), "#")
		fields := strings.Fields(text)
		switch {
		case len(fields) == 0:
		case fields[0] == "package":
			l.pkg = fields[len(fields)-1]
		case switches[fields[0]] != nil:
			*switches[fields[0]] = true
		case fields[0] == "-" && len(fields) > 2:
			l.tests = append(l.tests, test{name: fields[1], tries: 1, reason: strings.Join(fields[2:], " ")})
		case fields[0] == "~" && len(fields) > 2:
			l.tests = append(l.tests, test{name: fields[1], tries: 3})
		case fields[0] == "+" && len(fields) == 2:
			l.tests = append(l.tests, test{name: fields[1], tries: 1, fast: true})
		case len(fields) == 1 && strings.HasPrefix(fields[0], "Test"):
			l.tests = append(l.tests, test{name: fields[0], tries: 1})
		default:
			return l, fmt.Errorf("%s: %q is neither a test nor a test with a reason", path, lines.Text())
		}
	}
	return l, lines.Err()
}

// choose divides a list into what is run and what is left out.
func (o *options) choose(list []test) (run, left []test) {
	for _, t := range list {
		switch {
		case o.fast && !t.fast:
		case t.reason != "" && !o.all:
			left = append(left, t)
		default:
			run = append(run, t)
		}
	}
	return run, left
}
