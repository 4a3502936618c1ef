// Package driver is what the load needs of a client library. Each subdirectory adapts one, and only cmd/perf imports them.
package driver

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"geminga/integration/perf/scenario"
)

// Address says where a server is.
type Address struct {
	URL   string
	Admin string // of Pulsar's REST API; may be empty

	TrustFile, TokenFile string // of a secure cluster
}

// Driver speaks one protocol.
type Driver interface {
	// Fit adapts s to the system and says how it then differs, or returns why the system cannot run it.
	Fit(s *scenario.Scenario) (note string, err error)
	// Session prepares one run, without connecting.
	Session(a Address, s *scenario.Scenario) Session
}

// Session is the topics and the producers of one run. Producer and Consumer are called concurrently.
type Session interface {
	// Open makes new topics, which keep their messages for all subscriptions, and returns the server's version if it tells.
	Open(ctx context.Context) (version string, err error)
	// Producer i publishes to topic i mod Topics, through client i mod Clients.
	Producer(i int) (Producer, error)
	// Consumer i of a subscription has a client of its own. It acknowledges each message after receive has returned.
	Consumer(ctx context.Context, subscription, i int, receive Receiver) (stop func(), err error)
	// Entries is the number of batches that the server has confirmed.
	Entries() int64
	// Close closes the producers and removes what Open made, even if Open failed.
	Close(ctx context.Context) error
}

// Producer sends a message without waiting for its receipt.
type Producer func(*Message)

// Receiver takes a delivery. Two deliveries of a key have the same id if the server stored the message once.
type Receiver func(payload []byte, id uint64)

// Message is used again by the same producer after Done.
type Message struct {
	Key       string
	Partition int // the key's consumer, for systems that have no Key_Shared
	Payload   []byte
	Done      func(error)
	Native    any // what the driver keeps from one use to the next
}

// TopicNames returns n names that no other run has.
func TopicNames(n int) []string {
	run, names := strings.ToLower(rand.Text()[:12]), make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("perf-%s-%d", run, i)
	}
	return names
}
