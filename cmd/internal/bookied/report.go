package bookied

import (
	"encoding/json"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/sys/selfreport"
)

// report describes this bookie for geminga doctor. The bookie may call it before s.bookie is set.
func (s *server) report(disks []selfreport.Disk, details bool) ([]byte, error) {
	d := daemon.NewReport(s.tele, s.conf.values, details)
	d.UnknownSettings = s.conf.unknown
	d.Storage = selfreport.Storage{Rack: s.conf.placement.rack, NoSync: s.conf.noSync, Disks: disks}
	s.conf.links.Describe(d, s.tls, s.conf.gossipKey)
	return json.Marshal(d)
}
