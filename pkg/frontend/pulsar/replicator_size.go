package pulsar

import (
	"cmp"
	"errors"

	"geminga/pkg/broker/replicator"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
)

// replicator/peerclients.go says why a Pulsar's replicator is told another size than clients, and how it is recognized.
const (
	// replicatorMessageSize is announced, so that the replicator drops nothing. An entry that is too large here stops its topic.
	replicatorMessageSize = 1 << 30
	// replicatorFrameSize is read. A larger frame closes the connection, and so stops the other topics on it too.
	replicatorFrameSize = 64 << 20
)

var errOtherSize = errors.New("the client must connect again to learn its limit of message size")

// sizeLimit is what a connection has been told.
type sizeLimit struct {
	key          replicator.PeerKey
	ofReplicator bool
}

// chooseMessageSize returns the size that CONNECTED announces.
func (c *conn) chooseMessageSize() int {
	key := replicator.PeerKeyOf(c.Remote, cmp.Or(c.identity.Original, c.identity.Role), c.clientVersion)
	c.limit = sizeLimit{key, key != "" && c.server.peerClients.Guess(key)}
	if c.limit.ofReplicator {
		return replicatorMessageSize
	}
	return c.server.opts.MaxMessageSize
}

func (c *conn) maxMessageFrame() int {
	if c.limit.ofReplicator {
		return max(replicatorFrameSize, protocol.MaxFrameSize(c.server.opts.MaxMessageSize))
	}
	return protocol.MaxFrameSize(c.server.opts.MaxMessageSize)
}

// checkLimitOfClient returns the error that closes a connection on which a client's producer would go by a replicator's limit.
func (c *conn) checkLimitOfClient(producer string) error {
	if _, _, replicator := naming.ClustersOfProducer(producer); replicator || !c.limit.ofReplicator {
		return nil
	}
	c.server.peerClients.SawOther(c.limit.key)
	return errOtherSize
}

// checkLimitOfReplicator is the reverse. It is called for an admitted producer, so only a role that may produce enters the table.
func (c *conn) checkLimitOfReplicator(producer string) error {
	if _, _, replicator := naming.ClustersOfProducer(producer); !replicator || c.limit.key == "" {
		return nil
	}
	c.server.peerClients.SawReplicator(c.limit.key)
	if c.limit.ofReplicator {
		return nil
	}
	return errOtherSize
}
