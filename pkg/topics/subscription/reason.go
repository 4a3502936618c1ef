package subscription

import (
	"geminga/pkg/topics/keyshared"
	"geminga/pkg/topics/topicstats"
)

// blockedReason says why no read can start; "" if one is in flight or wanted.
func (d *dispatcher) blockedReason() topicstats.Reason {
	switch {
	case d.closed:
		return topicstats.ReasonClosed
	case len(d.consumers) == 0:
		return topicstats.ReasonNoConsumers
	case d.txns != nil && d.txns.paused:
		return topicstats.ReasonTransaction
	case d.reader.retry.Running():
		return topicstats.ReasonStorage
	case d.singleActive() && d.active.receiver() == nil:
		return topicstats.ReasonFailoverDelay
	case d.demand().Entries == 0:
		return noDemandReason(d.consumers, d.active.elected)
	}
	return d.limitReason()
}

// limitReason says which limit keeps a read from starting although a consumer has room.
func (d *dispatcher) limitReason() topicstats.Reason {
	switch {
	case d.keys != nil && d.keys.deliverable(d.consumers):
		return ""
	case d.unacked.blocked && d.replay.len() == 0:
		return topicstats.ReasonUnackedSubscription
	case d.unacked.broker.blocked && d.replay.len() == 0:
		return topicstats.ReasonUnackedBroker
	case d.keys != nil && d.keys.lookAheadFull(len(d.consumers)):
		return topicstats.ReasonLookAhead
	}
	return ""
}

// noDemandReason says why no consumer can take anything. If active is not nil, only that one counts.
func noDemandReason(consumers []*Consumer, active *Consumer) topicstats.Reason {
	reason := topicstats.ReasonNoPermits
	for _, c := range consumers {
		if active != nil && c != active {
			continue
		}
		switch {
		case c.credit() <= 0:
		case c.blocked:
			reason = topicstats.ReasonUnackedConsumer
		case c.Sink.Room() == 0:
			return topicstats.ReasonNotWritable
		}
	}
	return reason
}

// whyIdle is the reason that stats show. Unlike blockedReason, it also explains a backlog while a read waits for new entries.
func (d *dispatcher) whyIdle() topicstats.Reason {
	switch why := d.blockedReason(); {
	case d.closed || d.cursor.Backlog() == 0:
		return ""
	case d.waitsForStore(why):
		return topicstats.ReasonObjectStore
	case why != "":
		return why
	case d.rates.waiting() && (d.hasUnread() || d.replay.len() > 0 || d.keys != nil && d.keys.deliverable(d.consumers)):
		return topicstats.ReasonRate
	case d.reader.replayInFlight() || d.hasUnread():
		return topicstats.ReasonReading
	}
	return d.whyAllIsRead()
}

// whyAllIsRead explains a backlog of which nothing is left to read.
func (d *dispatcher) whyAllIsRead() topicstats.Reason {
	switch {
	case d.keys != nil && d.keys.waiting.Len() > 0:
		if d.keys.deliverable(d.consumers) {
			return topicstats.ReasonReading
		}
		return d.keys.waitReason()
	case d.atReadLimit() || d.txns.any() && d.unacked.total == 0:
		return topicstats.ReasonTransaction
	case d.delays.len() > 0:
		return topicstats.ReasonDelayed
	}
	return topicstats.ReasonUnacked
}

// atReadLimit reports that an open transaction holds back the next entry of the backlog.
func (d *dispatcher) atReadLimit() bool {
	return d.managed != nil && !d.hasUnread() && d.managed.BacklogTo(d.lastReadable()) < d.managed.Backlog()
}

// waitReason says what most of the waiting entries wait for.
func (k *keyDispatcher) waitReason() topicstats.Reason {
	draining := 0
	k.states.Each(func(h keyshared.Hash, state hashState) {
		if state.Queue != nil && state.Pending > 0 && state.Holder != k.owners.Of(h) {
			draining += state.Queue.waiting
		}
	})
	if 2*draining >= k.waiting.Len() {
		return topicstats.ReasonDraining
	}
	return topicstats.ReasonKeys
}

// waitsForStore reports that a read from an object store is under way, or has failed. blocked is the blockedReason.
func (d *dispatcher) waitsForStore(blocked topicstats.Reason) bool {
	reading := blocked == topicstats.ReasonStorage || blocked == "" && !d.rates.waiting() && d.hasUnread()
	return reading && d.managed != nil && d.managed.ReadsFromStore()
}
