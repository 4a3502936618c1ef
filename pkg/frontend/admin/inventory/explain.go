package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geminga/pkg/topics/topicstats"
)

// State says in a word how a backlog fares.
type State string

// The states, from good to bad.
const (
	Empty   State = "empty"
	Moving  State = "moving"
	Waiting State = "waiting" // held on purpose, or not for long yet
	Stuck   State = "stuck"
)

func (s State) rank() int { return slices.Index([]State{Empty, Moving, Waiting, Stuck}, s) }

// stuckAfter is how long connected consumers may acknowledge nothing. Kafka's clients commit every five seconds.
const stuckAfter = 30 * time.Second

const (
	typeKafka                             = "Kafka"
	reasonNotCommitting topicstats.Reason = "notCommitting"
)

// judge returns the state of a backlog that has not moved for idle.
func judge(reason topicstats.Reason, idle time.Duration, movedLately bool) State {
	switch {
	case reason == topicstats.ReasonNoConsumers, reason == topicstats.ReasonDeadLetterTopic:
		return Stuck
	case reason == topicstats.ReasonDelayed, reason == topicstats.ReasonRate:
		return Waiting
	case idle >= stuckAfter:
		return Stuck
	case movedLately && reason != topicstats.ReasonTransaction:
		return Moving
	}
	return Waiting
}

type words struct{ why, advice string }

const acknowledgeEach = "Make sure that the application acknowledges each message, also when its handling fails. "

func wordsOf(reason topicstats.Reason) words {
	return map[topicstats.Reason]words{
		topicstats.ReasonNoConsumers: {"No consumer is connected.",
			"Start a consumer with this subscription. If nobody needs it any more, delete it: it keeps its messages on the disks."},
		topicstats.ReasonShareMembers: {"The members of the share group have yet to fetch or acknowledge the records.",
			"If this lasts, look for members that hold records without acknowledging them, and for an open transaction."},
		topicstats.ReasonDeadLetterTopic: {"Records that the share group has given up wait for its dead-letter topic.",
			"Remove the cause, and they are written. To drop them, delete the group's config errors.deadletterqueue.topic.name."},
		topicstats.ReasonStorage: {"The bookies do not give the next messages; the broker keeps trying.",
			"Check that the bookies run and that every group has a leader."},
		topicstats.ReasonObjectStore: {"The next messages are in an object store, which has not given them yet.",
			"If this lasts, look for the store's errors in the broker's log. No message is skipped."},
		topicstats.ReasonFailoverDelay: {"The active consumer has just changed, and the new one is served after the failover delay.",
			"If this lasts, look for a consumer that keeps reconnecting."},
		topicstats.ReasonNoPermits: {"The consumers ask for no more messages: their receiver queues are full.",
			"The application is slow, blocked or paused. Look at what it does with the message in hand, or add consumers."},
		topicstats.ReasonNotWritable: {"The consumers do not read from their connections.",
			"Their processes hang or their network is congested. Check them, and restart those that hang."},
		topicstats.ReasonUnackedConsumer: {"The consumers have as many unacknowledged messages as each may have.",
			acknowledgeEach + "If it needs more at once, raise the policy maxUnackedMessagesPerConsumer."},
		topicstats.ReasonUnackedSubscription: {"The subscription has as many unacknowledged messages as it may have.",
			acknowledgeEach + "If it needs more at once, raise the policy maxUnackedMessagesPerSubscription."},
		topicstats.ReasonUnackedBroker: {"The broker has as many unacknowledged messages as it allows, and this subscription holds a large share.",
			acknowledgeEach + "If it needs more at once, raise the setting maxUnackedMessagesPerBroker."},
		topicstats.ReasonLookAhead: {"So many messages wait for the consumers of their keys that the broker reads no further.",
			"One slow consumer holds up the others. Find the one without permits or with most unacknowledged messages, and " +
				"repair or close it."},
		topicstats.ReasonDraining: {"Keys have moved to another consumer, which must wait until the former one has acknowledged their messages.",
			"Find the consumer with draining hashes, and make it acknowledge or close it."},
		topicstats.ReasonKeys: {"The messages that wait have the keys of consumers that cannot take more.",
			"Find the consumer without permits, and repair or close it. More consumers do not help if most messages have one key."},
		topicstats.ReasonRate: {"As much is delivered as the dispatch rate allows.",
			"To deliver faster, raise the policy dispatchRate or subscriptionDispatchRate."},
		topicstats.ReasonTransaction: {"Messages wait for the end of a transaction.",
			"It ends when its client commits or aborts, or at its timeout. If that client is gone for good, abort the transaction."},
		topicstats.ReasonReading: {"The next messages are being read.", "If this lasts, check the bookies and their disks."},
		topicstats.ReasonDelayed: {"Messages wait for the time of delivery that their producers have set.", ""},
		topicstats.ReasonUnacked: {"Everything has been delivered, and is not acknowledged.",
			acknowledgeEach + "Reconnecting the consumers delivers these messages again."},
		reasonNotCommitting: {"The Kafka group has messages to read, and has not been seen to commit.",
			"If it has members, they hang or never commit. If it has none, start a consumer with this group.id, or delete the group."},
	}[reason]
}

// explained returns the subscription with its words. They are made for the few rows that are shown.
func (s Subscription) explained() Subscription {
	reason := topicstats.Reason(s.Reason)
	w := wordsOf(reason)
	if s.Transaction != nil {
		w.why = "Messages wait for the end of " + s.Transaction.String() + "."
	}
	switch {
	case s.State == Empty:
		return s
	case s.State == Moving:
		w = s.whileMoving(reason, w)
	case s.State == Stuck && s.Type == typeKafka:
		w.why = "The Kafka group has messages to read, and has committed nothing for at least " + inWords(s.IdleSeconds) + "."
	case s.State == Stuck && reason != topicstats.ReasonNoConsumers && reason != topicstats.ReasonDeadLetterTopic:
		w.why = strings.TrimSpace(w.why + " Nothing has been acknowledged for at least " + inWords(s.IdleSeconds) + ".")
	case s.State == Waiting && reason != topicstats.ReasonRate && reason != topicstats.ReasonTransaction:
		w.advice = ""
	}
	w = s.explain(w)
	s.Why, s.Advice = cmp.Or(w.why, "Messages are being delivered."), w.advice
	if s.Partition >= 0 {
		s.Why = fmt.Sprintf("Partition %d: %s", s.Partition, s.Why)
	}
	return s
}

func (s Subscription) whileMoving(reason topicstats.Reason, blocked words) words {
	switch {
	case s.Type == typeKafka:
		return words{why: "The Kafka group is committing its offsets."}
	case reason == topicstats.ReasonUnacked && s.BacklogAgeSeconds >= int64(2*stuckAfter/time.Second):
		return words{
			"Messages are being acknowledged, but one of " + inWords(s.BacklogAgeSeconds) + " ago has been delivered and is not.",
			blocked.advice,
		}
	case reason == topicstats.ReasonObjectStore:
		return words{why: "Messages are being read from an object store, delivered and acknowledged."}
	case reason == topicstats.ReasonNoPermits:
		return words{"The consumers take messages as fast as they can handle them.", "If the backlog grows, add consumers."}
	case reason == topicstats.ReasonUnacked, reason == topicstats.ReasonReading, reason == "":
		return words{why: "Messages are being delivered and acknowledged."}
	}
	return words{"Messages are being acknowledged. " + blocked.why, blocked.advice}
}

func inWords(seconds int64) string {
	for _, unit := range []struct {
		seconds int64
		name    string
	}{{24 * 3600, "days"}, {3600, "hours"}, {60, "minutes"}} {
		if seconds >= 2*unit.seconds {
			return fmt.Sprint(seconds/unit.seconds, " ", unit.name)
		}
	}
	return fmt.Sprint(seconds, " seconds")
}
