package pulsarmove

import (
	"time"

	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
)

type (
	// delay is a namespace or a partition that a command waits for.
	delay = migration.Delay[adminclient.Position]
	// flow is how far the replicator of a partition has got.
	flow = migration.Flow[adminclient.Position]
)

// flow is nil if the partition has no replicator to the other side.
func (v *view) flow() *flow {
	if v.sent == nil {
		return nil
	}
	return &flow{Sent: *v.sent, Last: v.internal.Last, Backlog: v.replicator.Backlog}
}

func newStallDetector(limit time.Duration) *migration.StallDetector[adminclient.Position] {
	return &migration.StallDetector[adminclient.Position]{Limit: limit, Explain: explainStall}
}

func explainStall(reason string, moving bool) string {
	switch {
	case reason != onTheirWay:
		return reason
	case moving:
		return fallsBehind
	}
	return standsStill
}

const (
	standsStill = "Pulsar's replicator is connected, and has sent nothing. The logs of Pulsar and Geminga say why; " +
		"unloading the topic on Pulsar starts the replicator again."
	fallsBehind = "Pulsar's replicator sends more slowly than the producers publish. See whether a replicatorDispatchRate limits it."
)
