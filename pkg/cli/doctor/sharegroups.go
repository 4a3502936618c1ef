package doctor

import (
	"fmt"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
)

func checkShareGroups(f *facts, found *findings) {
	for _, ns := range f.Namespaces {
		for _, g := range ns.ShareGroups {
			where := fmt.Sprintf("%q on %s", g.Group, session.Short(g.Topic))
			if g.BytesBeyondRetention > 0 {
				found.add("Share groups keep records that the retention of their topics would have deleted.",
					"Start their workers, or delete them with geminga groups delete. To let retention win, run "+
						"geminga configs set TOPIC geminga.retention.overrides.share.groups=true.",
					fmt.Sprintf("%s (%s)", where, units.RoughSize(g.BytesBeyondRetention)))
			}
			if g.DeadLetterError != "" {
				found.add("Share groups cannot write their dead letters: "+g.DeadLetterError+".",
					"Remove the cause. The records wait until then, and a group stops if too many of its records are waiting.", where)
			}
		}
	}
}
