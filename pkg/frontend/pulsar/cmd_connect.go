package pulsar

import (
	"context"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/auth"
	"geminga/rpc/pulsarpb"
)

// CONNECT must be the first command, and comes once. The answer is CONNECTED, with the older of the two protocol versions and
// the largest message size. If there are too many connections or the credentials are refused, it is ERROR with request id -1,
// and the connection is closed; but see refuseThroughProxy.
// A client that supports broker entry metadata gets it with its messages, if the setting allows it.
func handleConnect(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.Connect
	if c.connected || c.auth.cancel != nil {
		return c.violation("second CONNECT")
	}
	if c.Refusal != nil && !c.identity.Internal {
		c.refuse(c.Refusal)
		return nil // the client is told
	}
	c.version = min(req.GetProtocolVersion(), protocol.Version)
	c.brokerEntries = c.server.own.ExposeBrokerEntryMetadata && req.GetFeatureFlags().GetSupportsBrokerEntryMetadata()
	c.sourceReceipts = req.GetFeatureFlags().GetSupportsReplDedupByLidAndEid()
	c.clientVersion = clip(req.GetClientVersion(), 200)
	if c.server.opts.Authenticator == nil || c.identity.Internal {
		c.accept()
	} else {
		c.authenticate(req)
	}
	return nil
}

// authenticate pauses reading until the credentials are accepted, so later commands wait for that.
func (c *conn) authenticate(req *pulsarpb.CommandConnect) {
	peer := auth.Credentials{Method: req.GetAuthMethodName(), Data: string(req.GetAuthData())}
	if chain := c.IO.PeerChain(); len(chain) > 0 {
		peer.Certificate = chain[0]
	}
	original := auth.Original{
		Role:        req.GetOriginalPrincipal(),
		Credentials: auth.Credentials{Method: req.GetOriginalAuthMethod(), Data: req.GetOriginalAuthData()},
		Relayed:     req.GetProxyVersion() != "",
	}
	c.auth.canRefresh = req.GetFeatureFlags().GetSupportsAuthRefresh()
	c.IO.PauseRead()
	checkCredentials(c, func(ctx context.Context) (auth.Identity, error) {
		return c.server.opts.Authenticator.Connect(ctx, peer, original)
	}, func(id auth.Identity) {
		c.identity, c.auth.checked = id.From(c.Remote), c.IO.Loop().Now()
		c.accept()
		c.ResumeUnlessThrottled()
	})
}

func (c *conn) accept() {
	c.connected = true
	c.replyConnected()
}

func (c *conn) replyConnected() {
	c.reply(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_CONNECTED.Enum(),
		Connected: &pulsarpb.CommandConnected{
			ServerVersion:   proto.String("Geminga " + c.server.opts.Version),
			ProtocolVersion: proto.Int32(c.version),
			MaxMessageSize:  proto.Int32(int32(c.chooseMessageSize())),
			FeatureFlags: &pulsarpb.FeatureFlags{
				SupportsTopicWatchers:                             proto.Bool(c.server.opts.Watch != nil),
				SupportsGetPartitionedMetadataWithoutAutoCreation: proto.Bool(true),
				SupportsReplDedupByLidAndEid:                      proto.Bool(true),
				SupportsScalableTopics:                            trueOrAbsent(c.server.scalable.Enabled()),
				SupportsTcMetadataDiscovery:                       trueOrAbsent(c.server.scalable.Enabled()),
				SupportsKafkaBatches:                              trueOrAbsent(c.server.opts.Topic.Offsets),
			},
		},
	})
}

func clip(s string, most int) string {
	if len(s) > most {
		return s[:most]
	}
	return s
}

// refuse answers CONNECT with an ERROR that has no request id, as Pulsar does, and closes the connection.
func (c *conn) refuse(err error) {
	c.state.buf = protocol.AppendError(c.state.buf[:0], noRequest, pulsarpb.ServerError_NotAllowedError, err.Error())
	c.write(c.state.buf)
	c.warn(ingress.KindRefused, "connection refused: "+err.Error())
	c.IO.CloseAfterFlush(err)
}

// trueOrAbsent keeps a flag that older Pulsars do not have off the wire unless it is set.
func trueOrAbsent(flag bool) *bool {
	if !flag {
		return nil
	}
	return &flag
}
