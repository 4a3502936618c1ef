package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// table returns the features and clients as Markdown, with numbered notes below that say what is missing.
func table(clients []client, results []result) string {
	var b strings.Builder
	b.WriteString("| feature |")
	for _, c := range clients {
		fmt.Fprintf(&b, " %s |", c.title())
	}
	fmt.Fprintf(&b, "\n|---|%s\n", strings.Repeat("---|", len(clients)))
	var notes footnotes
	for _, feature := range featureNames {
		var cells []string
		checked := false
		for _, c := range clients {
			found := worstOfServers(results, c, feature)
			checked = checked || len(found) > 0
			cells = append(cells, cell(feature, found)+notes.refer(missing(found)))
		}
		if checked {
			fmt.Fprintf(&b, "| %s | %s |\n", feature, strings.Join(cells, " | "))
		}
	}
	b.WriteString("\n–: not checked. `suite`: the client's own tests.\n\n")
	for i, note := range notes {
		fmt.Fprintf(&b, "%d. %s\n", i+1, note)
	}
	return b.String()
}

// worstOfServers returns a client's checks of a feature, sorted by name, each with its worst verdict on any server.
func worstOfServers(results []result, of client, feature string) checks {
	worst := map[string]check{}
	for _, r := range results {
		for _, c := range r.checks {
			if r.client == of && c.feature == feature && c.verdict >= worst[c.name].verdict {
				worst[c.name] = c
			}
		}
	}
	return slices.SortedFunc(maps.Values(worst), func(a, b check) int { return strings.Compare(a.name, b.name) })
}

func cell(feature string, found checks) string {
	passed := len(found.with(pass))
	switch {
	case len(found) == 0:
		return "–"
	case len(found.with(fail)) > 0:
		return "**fails**"
	case feature == ownSuite && passed == 0:
		return "not run"
	case feature == ownSuite:
		return fmt.Sprintf("%d of %d", passed, len(found))
	case passed == len(found):
		return "works"
	case passed == 0:
		return "no"
	}
	return "partly"
}

// missing says why checks did not pass. It leaves out the reasons of failures, which name the ports and paths of one run.
func missing(found checks) string {
	var parts []string
	if failed := found.with(fail); len(failed) > 0 {
		parts = append(parts, "failed: "+failed.names())
	}
	byReason := map[string]checks{}
	for _, c := range found.with(skip) {
		byReason[c.reason] = append(byReason[c.reason], c)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		if len(byReason[reason]) == len(found) {
			return reason
		}
		parts = append(parts, fmt.Sprintf("%s (%s)", reason, byReason[reason].names()))
	}
	return strings.Join(parts, "; ")
}

type footnotes []string

// refer returns the mark of a note, which it adds if it is new. An empty note has no mark.
func (f *footnotes) refer(note string) string {
	if note == "" {
		return ""
	}
	if !slices.Contains(*f, note) {
		*f = append(*f, note)
	}
	return fmt.Sprintf(" (%d)", slices.Index(*f, note)+1)
}
