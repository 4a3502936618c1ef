package doctor

import (
	"fmt"
	"strings"
	"time"
)

// renewBefore is less than the 30 days at which ACME clients and cert-manager renew.
const renewBefore = 28 * 24 * time.Hour

func checkSecurity(f *facts, found *findings) {
	for _, b := range f.brokers() {
		if ports := b.Clients.PlainPorts; len(ports) > 0 {
			found.add("Clients can connect without TLS, by "+strings.Join(ports, ", ")+".",
				"Open ports with TLS, and close the ports without it: docs/operating/security.md.", b.Name)
		}
		if !b.Clients.Authentication {
			found.add("Authentication is off.", "Set authenticationEnabled=true: docs/operating/authentication.md.", b.Name)
		}
		if !b.Clients.Authorization {
			found.add("Authorization is off, so every client may do everything.",
				"Set authorizationEnabled=true: docs/operating/authorization.md.", b.Name)
		}
		if b.Clients.AnonymousSuperuser {
			found.add("Clients without credentials are superusers.", "Take anonymousUserRole out of superUserRoles.", b.Name)
		}
	}
	for _, d := range f.daemons() {
		switch {
		case f.Standalone:
		case !d.ClusterTLS:
			found.add("The daemons do not require TLS of each other, so anybody who reaches a bookie can change all data.",
				"Set clusterSecretsDirectory, and end with clusterSecurityPhase=require: docs/operating/cluster-tls.md.", d.Name)
		case !d.GossipEncrypted:
			found.add("Gossip has no key, so anybody who reaches its port can pose as a broker.", "Set gossipKeyringFile.", d.Name)
		}
	}
}

func checkCertificates(f *facts, found *findings) {
	const renew = "Replace the certificate. The daemons load the new file without a restart."
	for _, d := range f.daemons() {
		for _, c := range d.Certificates {
			which, end := fmt.Sprintf("The certificate %q in %s", c.Subject, c.File), c.NotAfter.UTC().Format("2006-01-02 at 15:04 MST")
			switch left := c.NotAfter.Sub(d.Clock); {
			case left < 0:
				found.add(which+" expired on "+end+".", renew, d.Name)
			case left < renewBefore:
				found.add(which+" expires on "+end+".", renew, d.Name)
			case d.Clock.Before(c.NotBefore):
				found.add(which+" is not valid yet.", "Check the clocks of this machine and of the one that issued it.", d.Name)
			}
			if c.Stale {
				found.add(c.File+" or its key has become unusable, so the next start will fail.",
					"Repair the file. The daemon's log says what is wrong with it.", d.Name)
			}
		}
	}
}
