package kafka

import (
	"context"
	"crypto/tls"
	"net/http"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/messaging/naming"
)

// Options are the settings of the front end.
type Options struct {
	Listeners []Listener           // kafkaListeners
	Namespace naming.NamespaceName // kafkaTenant, kafkaNamespace: of the topics whose names have none
	TLSConfig *tls.Config          // of the listeners with TLS
	Groups    group.Options
	Quorum    QuorumSource
	// ClusterID returns what Metadata calls the cluster. It may wait to learn that, and is empty if it cannot.
	ClusterID func(context.Context) string
	// ReplicationFactor is shown for the topics that were given none, unless the brokers are in more racks than that.
	ReplicationFactor int
	// MaxFetchReading replaces maxFetchReading unless it is 0, so that tests do not depend on the speed of their machine.
	MaxFetchReading time.Duration
	// Peers calls the web ports of other brokers. Without it, this broker serves no partition that another one owns.
	Peers *http.Client
	// Topics returns what deletes and grows topics for this broker.
	Topics func(*broker.Core) TopicAdmin
}

// Listener is a port. Its clients are told the addresses that the brokers advertise under the same name.
type Listener struct {
	Name       string
	Address    string // host:port to listen on; empty: its only clients are those of Frontend.Serve
	Advertised string // host:port; a port of 0 stands for that of Address
	TLS, SASL  bool
}
