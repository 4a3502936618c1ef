package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"geminga/pkg/cli/monitor"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/selfreport"
)

const (
	maxClockGap  = 2 * time.Second
	minOpenFiles = 10_000
)

func checkHealth(f *facts, found *findings) {
	for _, problem := range monitor.Problems(f.overview) {
		found.add(strings.ToUpper(problem[:1])+problem[1:]+".", "Read the daemon's log, and docs/operating/troubleshooting.md.")
	}
	for _, a := range slices.Concat(f.Brokers, f.Bookies) {
		if a.Error != "" {
			found.add("Some daemons did not report, so the other checks leave them out.",
				"Check that they are running, and that the brokers can reach each other's web ports as "+
					"superusers.", a.Name+" ("+a.Error+")")
		}
	}
}

func checkBrokers(f *facts, found *findings) {
	if len(f.Brokers) < 2 {
		found.add("Only one broker runs, so no client is served while it restarts.", "Run a cluster with two brokers or more.")
	}
}

// checkClocks counts only the gap that the time of the requests cannot explain.
func checkClocks(f *facts, found *findings) {
	all := f.daemons()
	if len(all) < 2 {
		return
	}
	atLeast := func(a selfreport.Answer) time.Duration { return a.Clock.Sub(a.Answered) }
	atMost := func(a selfreport.Answer) time.Duration { return a.Clock.Sub(a.Asked) }
	ahead := slices.MaxFunc(all, func(a, b selfreport.Answer) int { return cmp.Compare(atLeast(a), atLeast(b)) })
	behind := slices.MinFunc(all, func(a, b selfreport.Answer) int { return cmp.Compare(atMost(a), atMost(b)) })
	if gap := atLeast(ahead) - atMost(behind); gap > maxClockGap {
		found.add(fmt.Sprintf("The clock of %s is %s ahead of that of %s.", ahead.Name, units.Age(gap.Round(time.Second)), behind.Name),
			"Run NTP on all machines. A broker whose clock is ahead applies TTL and retention early.")
	}
}

func checkBuilds(f *facts, found *findings) {
	byBuild := map[string][]string{}
	for _, a := range slices.Concat(f.Brokers, f.Bookies) {
		build := "a build too old to be checked"
		if a.Daemon != nil {
			build = a.Version
		}
		if a.Error == "" {
			byBuild[build] = append(byBuild[build], a.Name)
		}
	}
	if len(byBuild) < 2 {
		return
	}
	for _, build := range slices.Sorted(maps.Keys(byBuild)) {
		found.add("The daemons run different versions.",
			"Finish the upgrade before you use new features: docs/operating/upgrading.md.",
			build+" ("+strings.Join(byBuild[build], ", ")+")")
	}
}

func checkSettings(f *facts, found *findings) {
	for _, d := range f.daemons() {
		if d.UnknownSettings > 0 {
			found.add("Settings with unknown names have no effect.",
				"The daemon logs those names when it starts. Correct them, and start the daemon with --strict-config.", d.Name)
		}
		if d.OpenFiles > 0 && d.OpenFiles < minOpenFiles {
			found.add(fmt.Sprintf("The limit of open files is %d, and each connection needs one.", d.OpenFiles),
				"Raise the limit, for example with LimitNOFILE=524288 in the systemd unit.", d.Name)
		}
		if len(d.Seeds) == 1 && len(f.Bookies) > 1 && namesOneBookie(d.Seeds[0], f.overview.Bookies) {
			found.add("Brokers know only one bookie at their start, and cannot start without it.",
				"Name several bookies in metadataStoreUrl and gossipJoin.", d.Name)
		}
	}
}

// namesOneBookie is false for a name that may stand for many, as that of a Service in Kubernetes.
func namesOneBookie(address string, bookies []adminclient.Bookie) bool {
	host, _, _ := net.SplitHostPort(address)
	return net.ParseIP(host) != nil || slices.ContainsFunc(bookies, func(b adminclient.Bookie) bool { return b.Address == address })
}
