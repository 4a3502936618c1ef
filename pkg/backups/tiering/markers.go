package tiering

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// A marker is an object that says who uses a cluster's folders. It is empty, so that a full disk still takes it and can be cleared.
// Its name has all that it says:
//
//	clusters/<cluster>/markers/<Unix seconds>-<highest ledger id>-<random>    a history of that cluster has run at that time
//	clusters/<cluster>/markers/adopted-by-<other cluster>                     it is gone, and the other deletes its objects
type marker struct {
	cluster, name string
}

const (
	markersFolder = "markers"
	adoptedBy     = "adopted-by-"
)

func newMarkerName(lastLedger ledger.ID) string {
	return fmt.Sprintf("%d-%d-%s", time.Now().Unix(), lastLedger, strings.ToLower(rand.Text()[:16]))
}

func markersPrefix(cluster string) string {
	return clustersPrefix + cluster + "/" + markersFolder + "/"
}

func (m marker) key() string { return markersPrefix(m.cluster) + m.name }

// adopter returns the cluster that has adopted the marker's, or "" for the marker of a history.
func (m marker) adopter() string {
	if adopter, is := strings.CutPrefix(m.name, adoptedBy); is {
		return adopter
	}
	return ""
}

// number returns one of the numbers in the name, or 0.
func (m marker) number(i int) int64 {
	fields := strings.Split(m.name, "-")
	if len(fields) != 3 || m.adopter() != "" {
		return 0
	}
	n, _ := strconv.ParseInt(fields[i], 10, 64)
	return n
}

func (m marker) written() time.Time    { return time.Unix(m.number(0), 0).UTC() }
func (m marker) lastLedger() ledger.ID { return ledger.ID(m.number(1)) }

// listMarkers returns those below a prefix. A listing takes time, and can miss both a marker and the one that replaces it meanwhile.
// That does not happen twice in a row, so the result is the union of two listings.
func listMarkers(ctx context.Context, store objectstore.Store, prefix string) (all []marker, _ error) {
	seen := map[marker]bool{}
	for range 2 {
		objects, err := store.List(ctx, prefix)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			names := strings.Split(o.Key, "/")
			if len(names) != 4 || names[2] != markersFolder || strings.Contains(names[3], ".") { // a dot is in temporary files
				continue
			}
			if m := (marker{names[1], names[3]}); !seen[m] {
				seen[m] = true
				all = append(all, m)
			}
		}
	}
	return all, nil
}

func deleteMarkers(ctx context.Context, store objectstore.Store, markers []marker) error {
	keys := make([]string, len(markers))
	for i, m := range markers {
		keys[i] = m.key()
	}
	return store.Delete(ctx, keys...)
}

const markersKey = metadata.BackupPrefix + "markers"

// rememberedMarkers are kept beyond those that a store has, because a write that has timed out may still land.
const rememberedMarkers = 64

// ownMarkers has the names of the markers that this history has written or is about to write, by store, oldest first.
type ownMarkers map[string][]string

func decodeMarkers(item metadata.Item) ownMarkers {
	own := ownMarkers{}
	_ = json.Unmarshal(item.Value, &own) // it is absent at first; if it is damaged, the cluster counts as forked
	return own
}

// has looks at all stores, since two names may lead to one place.
func (own ownMarkers) has(m marker) bool {
	for _, names := range own {
		if slices.Contains(names, m.name) {
			return true
		}
	}
	return false
}

// forgetOld drops the oldest names of a store, unless it still has their markers.
func (own ownMarkers) forgetOld(store string, listed []marker) {
	names := own[store]
	old := max(0, len(names)-rememberedMarkers)
	kept := slices.DeleteFunc(slices.Clone(names[:old]), func(name string) bool {
		return !slices.ContainsFunc(listed, func(m marker) bool { return m.name == name })
	})
	own[store] = append(kept, names[old:]...)
}
