package doctor

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/selfreport"
)

// The last two are those of the alerts.
const (
	minReplicas    = 3
	minFreePercent = 15
	backupSlack    = 10 * time.Minute
)

func checkBookies(f *facts, found *findings) {
	staying := slices.DeleteFunc(slices.Clone(f.overview.Bookies), func(b adminclient.Bookie) bool { return b.Leaving })
	switch {
	case f.Standalone:
		found.add("A standalone loses its messages with its disk.",
			"Run three bookies on three machines: docs/operating/operations.md.")
	case len(staying) < minReplicas:
		found.add(fmt.Sprintf("The cluster has %s, and stops when one is lost.", units.Plural(len(staying), "bookie")),
			"Add bookies until there are three: docs/operating/operations.md.")
	default:
		for _, g := range f.overview.Groups {
			if len(g.Replicas) < minReplicas {
				found.add("Some Raft groups have fewer than three replicas, and stop if one replica is lost.",
					"Set ledgerGroupReplicas=3 on all bookies, and make sure that their disks have room.", g.Name())
			}
		}
	}
}

// checkRacks takes the machine of a bookie for its rack if it names none.
func checkRacks(f *facts, found *findings) {
	someHaveRacks := slices.ContainsFunc(f.bookies(), func(b selfreport.Answer) bool { return b.Storage.Rack != "" })
	places := map[string]string{}
	for _, b := range f.bookies() {
		switch {
		case b.Storage.Rack != "":
			places[b.Name] = "rack " + b.Storage.Rack
		case someHaveRacks:
			found.add("Some bookies name no rack, so replicas may share one unnoticed.", "Set rack on every bookie.", b.Name)
		case b.Machine != "":
			places[b.Name] = "machine " + b.Machine
		}
	}
	for _, g := range f.overview.Groups {
		replicas := map[string]int{}
		for _, id := range g.Replicas {
			replicas[places[id]]++
		}
		for _, place := range slices.Sorted(maps.Keys(replicas)) {
			if n := replicas[place]; place != "" && n > 1 && 2*n >= len(g.Replicas) {
				found.add("Groups would lose their majority with the "+place+".",
					"Spread the bookies over three machines, racks or zones, and set rack on each bookie.", g.Name())
			}
		}
	}
}

func checkSyncs(f *facts, found *findings) {
	for _, d := range f.daemons() {
		if d.Storage.NoSync {
			found.add("Journals are not synced, so a power cut can lose acknowledged messages.", "Set journalSyncData=true.", d.Name)
		}
	}
}

func checkDisks(f *facts, found *findings) {
	for _, d := range f.daemons() {
		disks := d.Storage.Disks
		if i := slices.IndexFunc(disks, func(disk selfreport.Disk) bool { return disk.Free < disk.Size/100*minFreePercent }); i >= 0 {
			found.add(fmt.Sprintf("Disks have less than %d %% of free space.", minFreePercent),
				"Add space, shorten retention, or clear the largest backlogs.",
				fmt.Sprintf("%s (%s left in %s)", d.Name, units.RoughSize(int64(disks[i].Free)), disks[i].Dir))
		}
	}
}

// checkBackups expects one a day where the brokers have no schedule, since a script may take them.
func checkBackups(f *facts, found *findings) {
	b := f.overview.Backups
	if b == nil {
		found.add("There are no backups, because the brokers have no object store.",
			"Set objectStores and backupIntervalSeconds: docs/operating/backups.md.")
		return
	}
	interval, advice := time.Duration(b.IntervalSeconds)*time.Second, "Run geminga backup, which says why if it fails."
	if interval == 0 {
		interval, advice = 24*time.Hour, "Run geminga backup, and schedule more with backupIntervalSeconds."
	}
	switch age := time.Duration(f.overview.Time-b.Last) * time.Millisecond; {
	case b.Last == 0:
		found.add("No backup has been taken.", advice)
	case age > 2*interval+backupSlack:
		found.add("The newest backup is "+units.Age(age)+" old.", advice)
	}
}
