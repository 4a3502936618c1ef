package txnstate

import (
	"cmp"
	"errors"
	"time"
)

// Coordinators can never change: Pulsar's transaction ids and Kafka's producer ids name their coordinator.
const Coordinators = 16

// Limits that are not settings.
const (
	MaxParticipants = 10_000 // of one transaction
	MaxName         = 4096   // bytes of a transactional id, a topic, a subscription or a group
)

// Why a request is refused.
var (
	ErrUnknown         = errors.New("the transaction is unknown")
	ErrCommitted       = errors.New("the transaction has been committed")
	ErrAborted         = errors.New("the transaction has been aborted")
	ErrNotOpen         = errors.New("the producer has no open transaction")
	ErrNotParticipant  = errors.New("the topic, subscription or group has not been added to the transaction")
	ErrOtherRole       = errors.New("the transaction or transactional id belongs to another role")
	ErrUnknownProducer = errors.New("the producer id is not that of the transactional id")
	ErrFenced          = errors.New("the producer's epoch is over: another has taken its transactional id, or its transaction was " +
		"aborted by its timeout or an administrator")
	ErrBadTimeout = errors.New("transaction.timeout.ms is not positive, or exceeds the broker's kafkaTransactionMaxTimeoutMs")
	ErrBadName    = errors.New("a name is empty or longer than 4096 bytes")
	ErrLimit      = errors.New("a limit of transactions is reached")
	// ErrDuplicate refuses the commit of a transaction that has processed a message a second time.
	ErrDuplicate = errors.New("the transaction has been aborted, because its messages are acknowledged already")
	// ErrEnding says that the producer's last transaction has not finished. Repeat the request after the next Finish of it.
	ErrEnding = errors.New("the producer's last transaction is ending")
	// ErrOldConnection refuses an end that may have been meant for an earlier transaction, and was delayed.
	ErrOldConnection = errors.New("the transaction was begun on a newer connection")
)

// Options are the limits of a coordinator. Those that count apply to each role, so that no role can use up another's.
type Options struct {
	MaxOpen         int           // maxActiveTransactionsPerCoordinator; 0: no limit
	MaxProducers    int           // kafkaMaxTransactionalIdsPerCoordinator; 0: no limit
	MaxKafkaTimeout time.Duration // kafkaTransactionMaxTimeoutMs
	ProducerExpiry  time.Duration // kafkaTransactionalIdExpirationMs
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	o.MaxKafkaTimeout = cmp.Or(o.MaxKafkaTimeout, 15*time.Minute)
	o.ProducerExpiry = cmp.Or(o.ProducerExpiry, 7*24*time.Hour)
}

// Caller is who sends a request.
type Caller struct {
	Role      string
	Superuser bool      // it may use what belongs to any role
	TakesOver bool      // an ACL gives it the transactional id, whichever role has had that
	Connected time.Time // when its connection was opened
}

// May reports whether the caller may use what belongs to a role. Anybody may use what was begun while nobody had a role.
func (who Caller) May(owner string) bool {
	return who.Superuser || who.TakesOver || owner == "" || owner == who.Role
}

// Status is how far a transaction has come.
type Status uint8

// The statuses. Empty is that of a Kafka producer which has had no transaction.
const (
	Empty Status = iota
	Open
	Committing
	Aborting
	Committed
	Aborted
)

func (s Status) String() string {
	return [...]string{"EMPTY", "OPEN", "COMMITTING", "ABORTING", "COMMITTED", "ABORTED"}[s]
}

// Commits reports that the decision is to commit.
func (s Status) Commits() bool { return s == Committing || s == Committed }

// Cause is who has ended a transaction.
type Cause uint8

// The causes.
const (
	ByClient Cause = iota
	ByTimeout
	BySuccessor // another producer has taken the transactional id
	ByAdmin
)

func (c Cause) String() string { return [...]string{"client", "timeout", "fenced", "admin"}[c] }

// Kind is what a participant is.
type Kind uint8

// The kinds of participants.
const (
	Partition Kind = iota
	Subscription
	Group
)

// Participant is what must be told how a transaction ends. It is served by the owner of Topic.
type Participant struct {
	Kind  Kind
	Topic string // the full name; of a group, that of its coordinator's partition
	Name  string // of a subscription or a group
}

// Member is a participant with its topic as the client has written it, if that differs. Pulsar's admin API shows that name.
type Member struct {
	Participant
	Alias string
}

// Producer is a Kafka producer in one epoch.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer is what a client sends that has no id yet.
func NoProducer() Producer { return Producer{-1, -1} }

// Coordinator returns the number of the coordinator that has given out the id.
func (p Producer) Coordinator() int { return int(uint64(p.ID) % Coordinators) }

// Transaction describes one. Its Members are in the order in which they were added.
type Transaction struct {
	Serial           uint64
	Status           Status
	Cause            Cause // once it is not Open
	Owner            string
	Opened, Deadline time.Time
	Members          []Member

	// Only of Kafka's.
	TransactionalID string
	Producer        Producer
	MarkerEpoch     int16 // once it is not Open; above the producer's if that is over
}

// IsKafka tells the protocol.
func (t *Transaction) IsKafka() bool { return t.TransactionalID != "" }
