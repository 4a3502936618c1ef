package topic

// Reason says in a word why a subscription's backlog does not shrink. The reasons for limits have the settings' names.
type Reason string

// The reasons, in the order in which they are checked. No reason: messages are being delivered, or there are none.
const (
	ReasonClosed              Reason = "closed"
	ReasonNoConsumers         Reason = "noConsumers"
	ReasonStorage             Reason = "waitingForStorage"
	ReasonFailoverDelay       Reason = "activeConsumerFailoverDelay"
	ReasonNoPermits           Reason = "noPermits"
	ReasonUnackedConsumer     Reason = "maxUnackedMessagesPerConsumer"
	ReasonNotWritable         Reason = "connectionNotWritable"
	ReasonUnackedSubscription Reason = "maxUnackedMessagesPerSubscription"
	ReasonUnackedBroker       Reason = "maxUnackedMessagesPerBroker"
	ReasonLookAhead           Reason = "keySharedLookAhead"
	ReasonDraining            Reason = "drainingHashes"
	ReasonKeys                Reason = "consumersOfKeys"
	ReasonRate                Reason = "rate"
	ReasonReading             Reason = "reading"
	ReasonTransaction         Reason = "transaction"
	ReasonDelayed             Reason = "delayed"
	ReasonUnacked             Reason = "unacknowledged"
)

// Text is the reason in words.
func (r Reason) Text() string {
	return map[Reason]string{
		ReasonClosed:              "closed",
		ReasonNoConsumers:         "no consumers",
		ReasonStorage:             "a read failed and will be tried again",
		ReasonFailoverDelay:       "the active consumer has changed, it is served after the failover delay",
		ReasonNoPermits:           "no consumer has permits",
		ReasonUnackedConsumer:     "consumers with permits have too many unacknowledged messages",
		ReasonNotWritable:         "consumers with permits do not read from their connections",
		ReasonUnackedSubscription: "too many unacknowledged messages in the subscription",
		ReasonUnackedBroker:       "too many unacknowledged messages in the broker",
		ReasonLookAhead:           "too many messages wait: their keys are unacknowledged at other consumers, or their consumers cannot take more",
		ReasonDraining:            "messages wait: their keys are unacknowledged at other consumers",
		ReasonKeys:                "messages wait: the consumers of their keys cannot take more",
		ReasonRate:                "as much has been delivered as the rates of dispatch allow",
		ReasonReading:             "messages are being read",
		ReasonTransaction:         "messages wait for the end of a transaction",
		ReasonDelayed:             "messages wait for their time of delivery",
		ReasonUnacked:             "all messages are delivered and not acknowledged",
	}[r]
}

// blockedReason says why no read can start; "" if one is in flight or wanted.
func (d *dispatcher) blockedReason() Reason {
	switch {
	case d.closed:
		return ReasonClosed
	case len(d.consumers) == 0:
		return ReasonNoConsumers
	case d.txns != nil && d.txns.paused:
		return ReasonTransaction
	case d.reader.retry.running():
		return ReasonStorage
	case d.singleActive() && d.active.receiver() == nil:
		return ReasonFailoverDelay
	case d.demand().Entries == 0:
		return noDemandReason(d.consumers, d.active.elected)
	}
	return d.limitReason()
}

// limitReason says which limit keeps a read from starting although a consumer has room.
func (d *dispatcher) limitReason() Reason {
	switch {
	case d.keys != nil && d.keys.deliverable(d.consumers):
		return ""
	case d.unacked.blocked && d.replay.len() == 0:
		return ReasonUnackedSubscription
	case d.unacked.broker.blocked && d.replay.len() == 0:
		return ReasonUnackedBroker
	case d.keys != nil && d.keys.lookAheadFull(len(d.consumers)):
		return ReasonLookAhead
	}
	return ""
}

// noDemandReason says why no consumer can take anything. If active is not nil, only that one counts.
func noDemandReason(consumers []*Consumer, active *Consumer) Reason {
	reason := ReasonNoPermits
	for _, c := range consumers {
		if active != nil && c != active {
			continue
		}
		switch {
		case c.credit() <= 0:
		case c.blocked:
			reason = ReasonUnackedConsumer
		case c.Sink.Room() == 0:
			return ReasonNotWritable
		}
	}
	return reason
}

// whyIdle is the reason that stats show. Unlike blockedReason, it also explains a backlog while a read waits for new entries.
func (d *dispatcher) whyIdle() Reason {
	switch why := d.blockedReason(); {
	case d.closed || d.cursor.Backlog() == 0:
		return ""
	case why != "":
		return why
	case d.rates.waiting() && (d.hasUnread() || d.replay.len() > 0 || d.keys != nil && d.keys.deliverable(d.consumers)):
		return ReasonRate
	case d.reader.replayInFlight() || d.hasUnread():
		return ReasonReading
	}
	return d.whyAllIsRead()
}

// whyAllIsRead explains a backlog of which nothing is left to read.
func (d *dispatcher) whyAllIsRead() Reason {
	switch {
	case d.keys != nil && d.keys.waiting.len() > 0:
		if d.keys.deliverable(d.consumers) {
			return ReasonReading
		}
		return d.keys.waitReason()
	case d.atReadLimit() || d.txns.any() && d.unacked.total == 0:
		return ReasonTransaction
	case d.delays.len() > 0:
		return ReasonDelayed
	}
	return ReasonUnacked
}

// atReadLimit reports that an open transaction holds back the next entry of the backlog.
func (d *dispatcher) atReadLimit() bool {
	return d.managed != nil && !d.hasUnread() && d.managed.BacklogTo(d.lastReadable()) < d.managed.Backlog()
}

// waitReason says what most of the waiting entries wait for.
func (k *keyDispatcher) waitReason() Reason {
	draining := 0
	k.states.each(func(h keyHash, state keyState) {
		if state.queue != nil && state.pending > 0 && state.holder != k.spans.owner(h) {
			draining += state.queue.waiting
		}
	})
	if 2*draining >= k.waiting.len() {
		return ReasonDraining
	}
	return ReasonKeys
}
