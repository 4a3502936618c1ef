package bookied

import (
	"os"

	"geminga/cmd/internal/daemon"
)

// Program returns the command line of bookied.
func Program() daemon.Program {
	tools := offlineTool{out: &output{Writer: os.Stdout}, notes: os.Stderr}
	op := operator{out: os.Stdout}
	return daemon.Program{
		Name: "bookied",
		Doc:  "stores the ledgers and the metadata of a Geminga cluster",
		Commands: []daemon.Command{
			{Name: "init", Doc: "prepare an empty data directory, once", Run: initCommand},
			{Name: "run", Doc: "serve a data directory; with the flags of init, prepare it at the first start", Run: runCommand, Reloads: true},
			{
				Name: "certs",
				Doc:  "make and replace the CA, certificates and gossip key that secure the links between the daemons", Run: op.certs,
			},
			{Name: "decommission", Doc: "move all replicas of a bookie to others, and say how far it is", Run: op.decommission},
			{Name: "read-only", Doc: "make a bookie take no entries in the groups that it leads, or take them again", Run: op.readOnly},
			{Name: "stop-now", Doc: "end the wait of a bookie that was told to stop while its groups need it", Run: stopNowCommand},
			{Name: "inspect", Doc: "list groups, ledgers or segments of a stopped bookie's directory", Run: tools.inspect},
			{Name: "verify", Doc: "check every checksum in a stopped bookie's directory", Run: tools.verify},
			{Name: "dump", Doc: "print entries of a ledger from a stopped bookie's directory", Run: tools.dump},
			{
				Name: "salvage",
				Doc:  "say what is left of a damaged group that no other replica can help, and let it begin with that", Run: tools.salvage,
			},
			{
				Name: "health",
				Doc:  "ask the bookied that runs here with these settings whether it is ready: exit code 0 or 1", Run: healthCommand,
			},
			{Name: "config", Doc: "print the settings and where each value comes from", Run: configCommand},
		},
	}
}
