package refusal

// Reason is the reason why a policy rejects a message; 0: none. The message still passes through Publish, because clients
// accept an error only after the receipts of the earlier messages.
type Reason uint8

// The refusals.
const (
	TooLarge Reason = iota + 1
	TooLate
	NotEncrypted
	NotReplicator
	OutOfSequence // of one of Kafka's idempotent producers, like the next
	StaleEpoch
	NoTransactions
	NotPersistent
	NotInTransaction
	NotOwnTransaction
	TooManyTransactions
	TooLargeToReplicate
)

func (r Reason) Error() string {
	switch r {
	case TooLarge:
		return "the message is larger than the topic's maxMessageSize"
	case TooLargeToReplicate:
		return "with its metadata and what replication adds, the message is too large for the broker's maxMessageSize"
	case TooLate:
		return "the message's delay is longer than maxDeliveryDelayInMillis"
	case NotReplicator:
		return "the message names a cluster that replicates into this topic, and its producer is not that cluster's replicator: " +
			"see replicatorRoles"
	case OutOfSequence:
		return "the batch's sequence does not follow that of its producer's last batch"
	case StaleEpoch:
		return "the producer has written with a newer epoch"
	case NoTransactions:
		return "Transactions are not enabled" // Pulsar's words
	case NotPersistent:
		return "a non-persistent topic takes no part in transactions"
	case NotInTransaction:
		return "the transaction has ended, or the topic was not added to it"
	case NotOwnTransaction:
		return "the transactional id belongs to another role"
	case TooManyTransactions:
		return "the topic has too many open transactions"
	}
	return "messages must be encrypted"
}

// OrNil returns the reason as an error, or nil if there is none.
func (r Reason) OrNil() error {
	if r == 0 {
		return nil
	}
	return r
}
