package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// LedgersPrefix begins the keys of all parts.
const LedgersPrefix = "ledgers/"

// ErrIncomplete says that a store lacks objects that it has had.
var ErrIncomplete = errors.New("objects are missing from the store")

// Purpose says who has made a series. It is the first letter of the series' name.
type Purpose byte

// The purposes.
const (
	ForOffload Purpose = 'o'
	ForBackup  Purpose = 'b'
)

// NewSeries returns a name that no upload has had.
func NewSeries(p Purpose) string { return string(p) + strings.ToLower(rand.Text()[:seriesLength-1]) }

// Series names the objects of one upload of a ledger, in whichever store.
type Series struct {
	Cluster string    `json:"cluster"`
	Ledger  ledger.ID `json:"ledger"`
	Name    string    `json:"series"`
}

// SeriesOf returns the series of a ledger's Copy.
func SeriesOf(l *ledgerlist.Ledger) Series { return Series{l.Copy.Cluster, l.ID, l.Copy.Series} }

// Purpose returns who has made the series.
func (s Series) Purpose() Purpose { return Purpose(s.Name[0]) }

// Prefix begins the keys of its parts.
func (s Series) Prefix() string {
	return fmt.Sprintf("%s%d/%s/", ClusterPrefix(s.Cluster), s.Ledger, s.Name)
}

// ClusterPrefix begins the keys of all parts that a cluster has written.
func ClusterPrefix(cluster string) string { return LedgersPrefix + cluster + "/" }

// Listing has the objects of a store by their series.
type Listing map[Series][]objectstore.Object

// List adds the objects below a prefix. It leaves out those that are not named like ours.
func (ls Listing) List(ctx context.Context, store objectstore.Store, prefix string) error {
	objects, err := store.List(ctx, prefix)
	for _, o := range objects {
		names := strings.Split(o.Key, "/")
		if len(names) != 5 || len(names[3]) != seriesLength {
			continue
		}
		if id, bad := strconv.ParseUint(names[2], 10, 63); bad == nil {
			s := Series{names[1], ledger.ID(id), names[3]}
			ls[s] = append(ls[s], o)
		}
	}
	return err
}

// Check returns ErrIncomplete unless the listing has parts with all entries of a ledger.
func (ls Listing) Check(l *ledgerlist.Ledger) error {
	for _, p := range ls.cover(l) {
		if p.missing() {
			return p.errMissing(l)
		}
	}
	return nil
}

// EndsWith reports that no object of a ledger's series has entries beyond the ledger's. Only then may the series be extended: such
// an object is from a backup that has failed, or from another history of the cluster, whose backups need it as it is.
func (ls Listing) EndsWith(l *ledgerlist.Ledger) bool {
	return !slices.ContainsFunc(ls[SeriesOf(l)], func(o objectstore.Object) bool {
		p, ok := parsePart(o)
		return ok && int64(p.end) > l.Entries
	})
}

// part is an object with the entries from first to before end.
type part struct {
	key        string
	bytes      int64
	first, end ledger.EntryID
}

// missing reports that no object has these entries.
func (p part) missing() bool { return p.key == "" }

func (p part) errMissing(l *ledgerlist.Ledger) error {
	return fmt.Errorf("%w: %s lacks the entries %d to %d", ErrIncomplete, SeriesOf(l).Prefix(), p.first, p.end-1)
}

func partName(first ledger.EntryID, entries int64) string {
	return fmt.Sprintf("%d-%d", first, entries)
}

func parsePart(o objectstore.Object) (part, bool) {
	var first ledger.EntryID
	var entries int64
	name := path.Base(o.Key)
	_, err := fmt.Sscanf(name, "%d-%d", &first, &entries)
	return part{o.Key, o.Size, first, first + ledger.EntryID(entries)}, err == nil && entries > 0 && name == partName(first, entries)
}

// cover returns the parts that hold a ledger's entries in order, with a missing part for each range that none has.
//
// Parts may overlap. The longer of two was written later than one that a failed backup has left, so it counts. But of those that
// reach the ledger's end, the shortest counts, since a repair may have put it beside a longer one that it could not rewrite.
func (ls Listing) cover(l *ledgerlist.Ledger) (chosen []part) {
	var all []part
	for _, o := range ls[SeriesOf(l)] {
		if p, ok := parsePart(o); ok {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b part) int { return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.end, b.end)) })
	end := ledger.EntryID(l.Entries)
	for next := ledger.EntryID(0); next < end; {
		best := part{first: next, end: next}
		for ; len(all) > 0 && all[0].first <= next; all = all[1:] {
			if p := all[0]; p.end >= end && p.end < best.end || best.end < end && p.end > best.end {
				best = p
			}
		}
		if best.missing() {
			best.end = end
			if len(all) > 0 {
				best.end = min(end, all[0].first)
			}
		}
		chosen = append(chosen, best)
		next = best.end
	}
	return chosen
}

// CheckListed asks a store whether it has parts with all entries of a ledger.
func CheckListed(ctx context.Context, store objectstore.Store, l *ledgerlist.Ledger) error {
	ls := Listing{}
	if err := ls.List(ctx, store, SeriesOf(l).Prefix()); err != nil {
		return err
	}
	return ls.Check(l)
}
