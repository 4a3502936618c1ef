package tiering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/metadata"
)

const stateKey = metadata.BackupPrefix + "stores"

// State is what the cluster has decided and found out about its stores. It is in the metadata, and so goes back with a rollback.
type State struct {
	// ID names the cluster's folders in the stores. It is the cluster's UUID, until the cluster separates from another history.
	ID string `json:"id,omitempty"`
	// Leaving is the ID from before a separation that is not finished.
	Leaving string `json:"leaving,omitempty"`
	// Moves has the stores whose objects are now in another, by their names.
	Moves map[string]Move `json:"moves,omitempty"`

	// Forks has the stores in which another history has a marker, with the time at which it wrote that.
	Forks map[string]time.Time `json:"forks,omitempty"`
	// Suspicion is other evidence of a fork. Unlike Forks, it stays until an operator decides.
	Suspicion string `json:"suspicion,omitempty"`
	// Directories has the time at which each bookie's data directory was created, as last accepted.
	Directories       map[string]int64 `json:"directories,omitempty"`
	DirectoriesDiffer time.Time        `json:"directoriesDiffer,omitzero"` // since when one of those times is another
}

// Move says where the objects of a store are now. Lists of ledgers and policies keep the old name, so that a move need not open
// any topic.
type Move struct {
	To      string `json:"to"`
	Cluster string `json:"cluster"`          // the folder that has all of them, whichever cluster had written them
	Bucket  string `json:"bucket,omitempty"` // of the old store, which policies may name
	// Unfinished says that the last objects may not have been copied yet.
	Unfinished bool `json:"unfinished,omitempty"`
}

// Current returns the name of the store that has taken the place of one, or else that name.
func (st *State) Current(name string) string { return st.Resolve(ledgerlist.Copy{Store: name}).Store }

// Resolve returns where a Copy is after all moves. There are no cycles, since a store that was left is never the target of a move.
func (st *State) Resolve(c ledgerlist.Copy) ledgerlist.Copy {
	for move, moved := st.Moves[c.Store]; moved; move, moved = st.Moves[c.Store] {
		c.Store, c.Cluster = move.To, move.Cluster
	}
	return c
}

// Left reports that the cluster has moved out of a store.
func (st *State) Left(name string) bool {
	_, moved := st.Moves[name]
	return moved
}

// stateItems are the keys that a State is read from.
type stateItems struct{ uuid, state metadata.Item }

func (items stateItems) decode() (*State, error) {
	st := &State{Moves: map[string]Move{}, Forks: map[string]time.Time{}}
	if items.state.Version != 0 {
		if err := json.Unmarshal(items.state.Value, st); err != nil {
			return nil, fmt.Errorf("record %s is damaged: %w", stateKey, err)
		}
	}
	st.ID = cmp.Or(st.ID, string(items.uuid.Value))
	return st, nil
}

func (s *Stores) readState(ctx context.Context) (items stateItems, err error) {
	items.uuid, err = s.env.Metadata.Get(ctx, metadata.UUIDKey)
	if err != nil || items.uuid.Version == 0 {
		return items, cmp.Or(err, errors.New("the bookies have not given the cluster its UUID yet"))
	}
	items.state, err = s.env.Metadata.Get(ctx, stateKey)
	return items, err
}

// State reads it from the metadata.
func (s *Stores) State(ctx context.Context) (*State, error) {
	items, err := s.readState(ctx)
	if err != nil {
		return nil, err
	}
	return items.decode()
}

// KnownState is State as far as the watch has brought it. It does not block, and must not be changed. Its ID is empty until the
// cluster has written to a store.
func (s *Stores) KnownState() *State { return s.known.Load() }

// Changed takes an item of a watch on metadata.BackupPrefix.
func (s *Stores) Changed(item metadata.Item) {
	switch item.Key {
	case markersKey:
		s.History.known.Store(new(decodeMarkers(item)))
	case stateKey:
		st, err := stateItems{state: item}.decode()
		if err != nil {
			s.env.Logger.Error("the state of the object stores cannot be read", "error", err)
			return
		}
		if before := s.known.Swap(st); !maps.Equal(before.Moves, st.Moves) {
			s.env.Moved()
		}
	}
}

// editState stores a change, if edit makes one.
func (s *Stores) editState(ctx context.Context, edit func(*State) error) error {
	return s.editStateWith(ctx, edit, func(context.Context) (metadata.Txn, error) { return metadata.Txn{}, nil })
}

// editStateForGood is editState for a change that older builds would not know of. They would look for objects in the wrong place,
// and delete them, so they are locked out.
func (s *Stores) editStateForGood(ctx context.Context, edit func(*State) error) error {
	return s.editStateWith(ctx, edit, func(ctx context.Context) (metadata.Txn, error) {
		cluster, err := s.env.Metadata.Get(ctx, metadata.ClusterKey)
		raise := metadata.SetFormat(cluster, metadata.FormatWithStoreState)
		return metadata.Txn{}.If(metadata.ClusterKey, cluster.Version).Then(raise...), err
	})
}

func (s *Stores) editStateWith(ctx context.Context, edit func(*State) error, with func(context.Context) (metadata.Txn, error)) error {
	return s.env.Metadata.Retry(ctx, func(ctx context.Context) error {
		items, err := s.readState(ctx)
		if err != nil {
			return err
		}
		st, err := items.decode()
		if err != nil {
			return err
		}
		if err := edit(st); err != nil {
			return err
		}
		value, err := json.Marshal(st)
		if err != nil || string(value) == string(items.state.Value) {
			return err
		}
		txn, err := with(ctx)
		if err != nil {
			return err
		}
		_, err = s.env.Metadata.Commit(ctx, txn.If(stateKey, items.state.Version).Then(metadata.Put(stateKey, value)))
		return err
	})
}

// ErrBadMove refuses a move.
var ErrBadMove = errors.New("the move is refused")

// CheckMove refuses a move that cannot be made, or whose store has been moved elsewhere.
func (st *State) CheckMove(from, to string) error {
	switch {
	case from == to:
		return fmt.Errorf("%w: it names the same store twice", ErrBadMove)
	case st.Left(to):
		return fmt.Errorf("%w: the cluster has moved out of %q. To use that place again, give it a new name in objectStores",
			ErrBadMove, to)
	case st.Left(from) && st.Current(from) != to:
		return fmt.Errorf("%w: %q has been moved to %q already", ErrBadMove, from, st.Current(from))
	}
	return nil
}

// Redirect makes the brokers read and write in one store where they are told to use another. FinishMove must follow.
func (s *Stores) Redirect(ctx context.Context, from, to string) error {
	return s.editStateForGood(ctx, func(st *State) error {
		if err := st.CheckMove(from, to); err != nil || st.Left(from) {
			return err
		}
		move := Move{To: to, Cluster: st.ID, Unfinished: true}
		if w := s.find(from); w != nil {
			move.Bucket = w.named.Address.Bucket
		}
		st.Moves[from] = move
		delete(st.Forks, from)
		return nil
	})
}

// FinishMove notes that the cluster needs nothing of a store any more.
func (s *Stores) FinishMove(ctx context.Context, from string) error {
	return s.editState(ctx, func(st *State) error {
		if move, moved := st.Moves[from]; moved {
			move.Unfinished = false
			st.Moves[from] = move
		}
		return nil
	})
}
