package brokerd

import "geminga/cmd/internal/daemon"

// Program returns the command line of brokerd.
func Program() daemon.Program {
	return daemon.Program{
		Name: "brokerd",
		Doc:  "serves the Pulsar protocol of a Geminga cluster",
		Commands: []daemon.Command{
			{Name: "run", Doc: "serve as a broker of a cluster", Run: runCommand, Reloads: true},
			{Name: "standalone", Doc: "serve with embedded bookies, everything in one process", Run: standaloneCommand, Reloads: true},
			{
				Name: "health",
				Doc:  "ask the brokerd that runs here with these settings whether it is ready: exit code 0 or 1", Run: healthCommand,
			},
			{Name: "certs", Doc: "make a CA and certificates for the TLS ports and their clients", Run: certsCommand},
			{Name: "tokens", Doc: "create keys and tokens for authentication, and check tokens", Run: tokensCommand},
			{Name: "config", Doc: "print the settings and where each value comes from", Run: configCommand},
		},
	}
}
