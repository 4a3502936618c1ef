package quota

import (
	"errors"
	"fmt"
	"math"
	"unicode/utf8"
)

// ErrInvalid refuses a quota that would not act.
var ErrInvalid = errors.New("invalid quota")

// Key is Kafka's name for a rate, in bytes a second.
type Key string

// The rates.
const (
	Producer Key = "producer_byte_rate"
	Consumer Key = "consumer_byte_rate"
)

// Default stands in an Entity for each user or client id that has no quota of its own. Kafka's tools print it so.
const Default = "<default>"

const maxName = 1000

// Entity is who has a quota: a user, a client id, or a user with a client id.
type Entity struct {
	User     string `json:"user,omitempty"`
	ClientID string `json:"clientId,omitempty"`
}

// Resource names the entity for the audit trail.
func (e Entity) Resource() string { return "quota:user=" + e.User + ",client-id=" + e.ClientID }

// Quota has the rates of an entity.
type Quota struct {
	Entity
	Rates map[Key]float64 `json:"rates"`
}

// Change sets some rates of an entity, and removes those that are nil.
type Change struct {
	Entity
	Rates map[Key]*float64 `json:"rates"`
}

// Validate returns an ErrInvalid that names the fault.
func (c Change) Validate() error {
	switch {
	case c.Entity == Entity{}:
		return fmt.Errorf("%w: it needs a user or a client id", ErrInvalid)
	case max(len(c.User), len(c.ClientID)) > maxName || !utf8.ValidString(c.User) || !utf8.ValidString(c.ClientID):
		return fmt.Errorf("%w: a name has up to %d bytes of UTF-8", ErrInvalid, maxName)
	}
	for key, rate := range c.Rates {
		switch {
		case key != Producer && key != Consumer:
			return fmt.Errorf("%w: %.100q is not supported, only %s and %s", ErrInvalid, key, Producer, Consumer)
		case rate != nil && (*rate < 1 || *rate > math.MaxInt64 || *rate != math.Trunc(*rate)):
			return fmt.Errorf("%w: %s must be a whole number of bytes above 0", ErrInvalid, key)
		}
	}
	return nil
}
