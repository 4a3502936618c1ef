package admin

import (
	"net/http"
	"strings"

	"geminga/pkg/broker/roster"
	"geminga/pkg/frontend/admin/functions"
	"geminga/pkg/frontend/admin/overview"
	"geminga/pkg/observe/health"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/origin"
)

// Options of a broker's HTTP port.
type Options struct {
	health.Options
	Broker   *Broker
	Listener string // of requests that name none: lookups and redirects answer its addresses

	Authenticator       *auth.Authenticator // nil: authentication is off
	AuthenticateMetrics bool                // else /metrics is open, as the probes always are

	Client  *http.Client // for requests to other brokers; nil: http.DefaultClient
	PeerTLS bool         // those requests never use plain HTTP

	Worker functions.Worker

	Storage func() overview.Storage // nil: the overview shows no bookies
	Roster  *roster.Roster          // nil: there are no other brokers
	Daemon  Daemon                  // zero: there are no reports

	Origins   *origin.Guard // nil: pages of no other origin are trusted
	Mounts    []Mount
	WebSocket bool // one of the mounts is the WebSocket API
}

// Mount is a handler that shares the port. It gets its requests as they come: it must authenticate them, check their origin and
// bound their bodies itself.
type Mount struct {
	Path    string // with a slash at the end, all paths that begin so; "/" is only itself
	Handler http.Handler
}

func (m *Mount) serves(path string) bool {
	return path == m.Path || m.Path != "/" && strings.HasSuffix(m.Path, "/") && strings.HasPrefix(path, m.Path)
}
