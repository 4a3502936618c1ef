package pulsar

import "strings"

// Differences between clients, recognized by the versions in their CONNECT.

func (c *conn) knowsActiveChange() bool { return c.version >= 12 }

// knowsEndOfTopic leaves out the clients for Go and C++, on which those for Python and Node are built. They close their
// connection on REACHED_END_OF_TOPIC, with every producer and consumer on it.
func (c *conn) knowsEndOfTopic() bool {
	return c.version >= 9 && !c.isGoClient() && !c.isCppClient()
}

func (c *conn) isJavaClient() bool { return strings.HasPrefix(c.clientVersion, "Pulsar-Java") }

func (c *conn) isCppClient() bool { return strings.HasPrefix(c.clientVersion, "Pulsar-CPP") }

// honoursAckSets reports that a client hides the messages that an ack set leaves out, and does not wait for their
// acknowledgements. By default the clients for Go and C++ do wait, and others ignore the set.
func (c *conn) honoursAckSets() bool { return c.isJavaClient() }

// dropsLowerIDsAfterSeek reports that a consumer discards the messages whose ids are below the one that it has sought.
func (c *conn) dropsLowerIDsAfterSeek() bool { return c.isGoClient() || c.isCppClient() }

func (c *conn) isGoClient() bool {
	return strings.HasPrefix(c.clientVersion, "Pulsar-Go") || strings.HasPrefix(c.clientVersion, "Pulsar Go")
}

// keepsOldTxnID reports that a producer's batches go on naming its last transaction, until another begins.
func (c *conn) keepsOldTxnID() bool { return c.isGoClient() }

// repeatsBatchAcks reports that an acknowledgement within a batch also names all earlier ones.
func (c *conn) repeatsBatchAcks() bool { return c.isGoClient() }

func (c *conn) givesUpOnMetadataError() bool { return strings.Contains(c.clientVersion, "DotPulsar") }

// keepsItsCoordinators reports that a client looks its transaction coordinators up again only when their connection closes.
func (c *conn) keepsItsCoordinators() bool { return c.isGoClient() }

// refusesSecondEnd reports that a client expects Pulsar's answer if it ends a transaction again after it was told the outcome.
func (c *conn) refusesSecondEnd() bool { return c.isGoClient() }
