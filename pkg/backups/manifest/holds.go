package manifest

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/sys/recordcodec"
)

const holdsPrefix = "holds/"

// Hold says that one cluster needs objects that another has written, which then does not delete them. A hold never changes: its
// holder writes another, and deletes the first.
type Hold struct {
	Key    string `json:"-"`
	Source string `json:"source"` // the UUID of the cluster that owns the objects
	Holder string `json:"holder"`
}

// ListHolds returns all holds in a store. A listing takes time, and can miss both a hold and the one that replaces it meanwhile.
// So the result is that of two listings in a row which agree.
func ListHolds(ctx context.Context, store objectstore.Store) ([]Hold, error) {
	const attempts = 10
	before, err := listHoldsOnce(ctx, store)
	if err != nil {
		return nil, err
	}
	for range attempts {
		holds, err := listHoldsOnce(ctx, store)
		if err != nil || slices.Equal(holds, before) {
			return holds, err
		}
		before = holds
	}
	return nil, fmt.Errorf("the holds in the store have changed between each of %d listings", attempts+1)
}

func listHoldsOnce(ctx context.Context, store objectstore.Store) (holds []Hold, _ error) {
	objects, err := store.List(ctx, holdsPrefix)
	for _, o := range objects {
		if names := strings.Split(o.Key, "/"); len(names) == 4 && !strings.Contains(names[3], ".") { // else a temporary file
			holds = append(holds, Hold{o.Key, names[1], names[2]})
		}
	}
	slices.SortFunc(holds, func(a, b Hold) int { return strings.Compare(a.Key, b.Key) })
	return holds, err
}

// Read returns the series that are held.
func (h Hold) Read(ctx context.Context, store objectstore.Store) (series []archive.Series, _ error) {
	data, err := objectstore.ReadAll(ctx, store, h.Key)
	if err != nil {
		return nil, err
	}
	return series, decode(h.Key, data, &series)
}

// NewHoldKey returns a key that no hold has had.
func NewHoldKey(source, holder string) string {
	return holdsPrefix + source + "/" + holder + "/" + rand.Text()
}

// WriteHolds has a cluster hold those of the series that others own.
func WriteHolds(ctx context.Context, store objectstore.Store, holder string, series []archive.Series) error {
	bySource := map[string][]archive.Series{}
	for _, s := range series {
		if s.Cluster != holder {
			bySource[s.Cluster] = append(bySource[s.Cluster], s)
		}
	}
	for source, held := range bySource {
		key := NewHoldKey(source, holder)
		data, err := recordcodec.CompressJSON(held)
		if err == nil {
			err = archive.PutVerified(ctx, store, key, data)
		}
		if err != nil {
			_ = store.Delete(context.WithoutCancel(ctx), key) // else its source may delete nothing until the holder collects
			return err
		}
	}
	return nil
}
