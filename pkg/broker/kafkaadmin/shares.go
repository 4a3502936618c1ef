package kafkaadmin

import (
	"context"
	"errors"

	"geminga/pkg/messaging/naming"
)

// ErrBatchRefused says that a topic does not take a batch of dead letters because of what is in it. It may take others.
var ErrBatchRefused = errors.New("the dead-letter topic refuses the record")

// Shares is what brokers ask each other for share groups. The methods check no permission.
type Shares interface {
	// WriteDeadLetters stores a record batch in a partition that this broker owns.
	WriteDeadLetters(ctx context.Context, partition naming.TopicName, batch []byte) error
	// ReserveMember makes this broker give a member no records, so that another broker can make an isolated delivery.
	ReserveMember(r Reservation) MemberState
}

// Reservation is a broker's claim to a member of a share group. It replaces that broker's earlier one.
type Reservation struct {
	Group  string `json:"group"`
	Member string `json:"member"`
	Role   string `json:"role"`
	Broker string `json:"broker"`
	Millis int64  `json:"millis"` // how long it lasts; 0 ends it
}

// MemberState is what a broker knows of a member.
type MemberState struct {
	Busy    bool `json:"busy"`    // it holds records, or is getting some
	Stalled bool `json:"stalled"` // one of its locks has expired, and it has acknowledged nothing since
}
