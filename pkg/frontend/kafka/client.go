package kafka

import (
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/security/auth"
)

// client is who is at the other end of a connection. It is all that most handlers get. Its methods answer what depends on who
// asks: permissions (permissions.go), and the topics (topics.go), groups (groups.go) and transactions (transactions.go) as this
// client may see and use them.
type client struct {
	front *Frontend
	peer

	// These never change.
	remote   string // host:port
	listener string
	accepted time.Time
	relayed  bool // it reads through another broker

	identity          auth.Identity // set by login
	clientID          string
	software          string // from ApiVersions
	oldestAPIVersions bool   // it has sent that in version 0
	namesRack         bool   // a heartbeat of the consumer protocol has had one
	consumes          bool   // it has looked for the coordinator of a group, or has named its rack in a Fetch
	refusal           error  // set by a handler: the connection closes after its answer
}

// peer has the methods of ingress.Conn that any goroutine may call.
type peer interface {
	Host() string
	Gone() bool
	Warn(k ingress.WarningKind, text string, args ...any)
}
