package roster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Errors of Forget.
var (
	ErrUnknown = errors.New("the cluster remembers no broker of this name")
	ErrAlive   = errors.New("the broker is running")
)

// State says what has become of a broker.
type State string

// The states.
const (
	Alive   State = "alive"
	Left    State = "left"
	Missing State = "missing"
)

// Broker is one that the roster remembers.
type Broker struct {
	Name  string `json:"name"`
	State State  `json:"state"`
	Since int64  `json:"since"` // Unix milliseconds; 0: not known
}

// record is the value of a key below metadata.RosterPrefix. Times are Unix milliseconds.
type record struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	Incarnation string `json:"incarnation"`
	LeftAt      int64  `json:"leftAt,omitempty"`
	MissedAt    int64  `json:"missedAt,omitempty"` // written by the first broker that misses it

	version int64
}

func keyOf(id string) string { return metadata.RosterPrefix + metadata.Escape(id) }

// decode is false for a deleted record.
func decode(item metadata.Item) (record, bool) {
	rec := record{version: item.Version}
	err := json.Unmarshal(item.Value, &rec)
	return rec, err == nil && item.Version != 0
}

// Env is what a roster knows of its broker.
type Env struct {
	Metadata      *metastore.Store
	Live          func() []ownership.Member // this broker first
	Settled       func() bool               // gossip has had time to find all brokers
	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
}

// Roster follows the records of all brokers. Its methods may be called from any goroutine. A standalone's is nil, for which
// Absent and Forget work.
type Roster struct {
	env     Env
	records Records
}

// New returns a roster that is empty until Run.
func New(env Env) (*Roster, error) {
	r := &Roster{env: env}
	return r, r.observe()
}

// among finds the broker of a record. Its id changes with its binary port, and its name with its web port.
func (rec record) among(live []ownership.Member) (ownership.Member, bool) {
	i := slices.IndexFunc(live, func(m ownership.Member) bool { return m.ID == rec.ID || m.Name() == rec.Name })
	if i < 0 {
		return ownership.Member{}, false
	}
	return live[i], true
}

// brokers leaves out those that gossip may not have found yet.
func (r *Roster) brokers(live []ownership.Member) (all []Broker) {
	for _, m := range live {
		all = append(all, Broker{Name: m.Name(), State: Alive})
	}
	records, _ := r.records.all()
	for _, rec := range records {
		switch _, alive := rec.among(live); {
		case alive:
		case rec.LeftAt != 0:
			all = append(all, Broker{rec.Name, Left, rec.LeftAt})
		case rec.MissedAt != 0 || r.env.Settled():
			all = append(all, Broker{rec.Name, Missing, rec.MissedAt})
		}
	}
	slices.SortFunc(all, func(a, b Broker) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Absent returns the brokers that are not among the live ones, by name. It also answers while the bookies do not.
func (r *Roster) Absent(live []ownership.Member) []Broker {
	if r == nil {
		return nil
	}
	return slices.DeleteFunc(r.brokers(live), func(b Broker) bool { return b.State == Alive })
}

// Forget deletes the record of an absent broker. If it starts again, it makes a new one.
func (r *Roster) Forget(ctx context.Context, name string) error {
	if r == nil {
		return fmt.Errorf("%w: a standalone has no other brokers", ErrUnknown)
	}
	return r.env.Metadata.Retry(ctx, func(ctx context.Context) error {
		live := r.env.Live()
		if _, alive := (record{ID: name, Name: name}).among(live); alive {
			return fmt.Errorf("%w: %s. Stop it with SIGTERM, and it leaves in order", ErrAlive, name)
		}
		items, err := r.env.Metadata.List(ctx, metadata.RosterPrefix)
		if err != nil {
			return err
		}
		var absent []string
		for _, item := range items {
			rec, ok := decode(item)
			if _, alive := rec.among(live); alive || !ok {
				continue
			}
			if rec.Name == name || rec.ID == name {
				return r.remove(ctx, rec)
			}
			absent = append(absent, rec.Name)
		}
		return fmt.Errorf("%w: %.100q; absent are: %s", ErrUnknown, name, cmp.Or(strings.Join(absent, ", "), "none"))
	})
}

func (r *Roster) remove(ctx context.Context, rec record) error {
	key := keyOf(rec.ID)
	_, err := r.env.Metadata.Commit(ctx, metadata.Txn{}.If(key, rec.version).Then(metadata.Delete(key)))
	return err
}

func (r *Roster) own() record {
	self := r.env.Live()[0]
	return record{ID: self.ID, Name: self.Name(), Incarnation: self.Incarnation}
}

// Leave records that this broker stops in order. Run must have ended.
func (r *Roster) Leave(ctx context.Context) {
	if _, synced := r.records.all(); !synced {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, metastore.Timeout)
	defer cancel()
	rec := r.own()
	rec.LeftAt = time.Now().UnixMilli()
	value, _ := json.Marshal(rec) // strings and numbers always encode
	if _, err := r.env.Metadata.Commit(ctx, metadata.Txn{}.Then(metadata.Put(keyOf(rec.ID), value))); err != nil {
		r.env.Logger.Info("the stop is not recorded, so this broker counts as missing until it is back", "reason", err)
	}
}
