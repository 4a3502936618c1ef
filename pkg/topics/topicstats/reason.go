package topicstats

// Reason says in a word why a subscription's backlog does not shrink. The reasons for limits have the settings' names.
type Reason string

// The reasons, in the order in which they are checked. No reason: messages are being delivered, or there are none.
const (
	ReasonClosed              Reason = "closed"
	ReasonNoConsumers         Reason = "noConsumers"
	ReasonStorage             Reason = "waitingForStorage"
	ReasonObjectStore         Reason = "waitingForObjectStore"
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
	ReasonShareMembers        Reason = "shareGroupMembers"
	ReasonDeadLetterTopic     Reason = "deadLetterTopic"
)

// Text is the reason in words.
func (r Reason) Text() string {
	return map[Reason]string{
		ReasonClosed:              "closed",
		ReasonNoConsumers:         "no consumers",
		ReasonStorage:             "a read failed and will be tried again",
		ReasonObjectStore:         "the next messages are in an object store, which has not given them yet",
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
		ReasonShareMembers:        "the members of the share group have yet to fetch or acknowledge the records",
		ReasonDeadLetterTopic:     "records that the share group has given up cannot be written to its dead-letter topic",
	}[r]
}
