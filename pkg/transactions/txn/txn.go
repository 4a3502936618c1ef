package txn

import (
	"cmp"
	"fmt"
	"time"
)

// ID names a transaction of either protocol, and is never used twice. The zero ID is none.
type ID struct {
	Most  uint64 // the coordinator
	Least uint64 // its counter, from 1
}

// String is the form in which Pulsar shows an id.
func (id ID) String() string { return fmt.Sprintf("(%d,%d)", id.Most, id.Least) }

// Compare orders ids by coordinator, then by age.
func (id ID) Compare(o ID) int {
	return cmp.Or(cmp.Compare(id.Most, o.Most), cmp.Compare(id.Least, o.Least))
}

// Producer is one of Kafka's transactional producers. Its batches name it instead of their transaction.
type Producer struct {
	Kafka bool // false: there is none
	ID    int64
	Epoch int16
}

// Question asks whether a participant may take part in a transaction. It has an ID, or else a Producer whose present transaction
// is meant.
type Question struct {
	ID           ID
	Producer     Producer
	Topic        string // the full name; of a partition, if the topic has any
	Subscription string // "": the question is about writing
	// Add makes the topic a participant, and begins the producer's transaction if need be (KIP-890). Role is the writer's.
	Add  bool
	Role string
	// Repeats says that the subscription is only to acknowledge what is acknowledged already.
	Repeats bool
}

// State is what a coordinator knows of a transaction.
type State uint8

// The states. A transaction is Committed, Aborted or Expired from the moment at which that is decided.
const (
	Unknown   State = iota // it never began, or has ended and is forgotten
	Open                   // and the one who asks is a participant
	NotAdded               // open, but the one who asks is no participant
	Committed              // by its client
	Aborted                // by its client
	Expired                // aborted by its timeout, an operator or a newer producer
	Fenced                 // the producer has a newer epoch
	Denied                 // Add, by a role that does not own the producer
)

// Details describe an open transaction to operators.
type Details struct {
	Role            string
	TransactionalID string // Kafka's
	Began, Deadline time.Time
}

// Answer answers a Question. ID and Details are set if the state is Open.
type Answer struct {
	State State
	ID    ID
	Details
}

// Verifier asks a transaction's coordinator. It must not block. done is called once, on any goroutine, perhaps inline; after an
// error the participant asks again.
type Verifier func(q Question, done func(Answer, error))

// End tells a participant the outcome. Producer has the epoch that the marker is to carry.
type End struct {
	ID       ID
	Producer Producer
	Commit   bool
}
