package archive

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/objectstore"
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
	_, err := ls.parts(l)
	return err
}

// part is an object with the entries from first to before end.
type part struct {
	key        string
	bytes      int64
	first, end ledger.EntryID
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

// parts returns those that hold a ledger's entries, in order. A backup that failed may have left a shorter part beside a longer
// one with the same beginning; the longer one was written later, and counts.
func (ls Listing) parts(l *ledgerlist.Ledger) ([]part, error) {
	var all, chosen []part
	for _, o := range ls[SeriesOf(l)] {
		if p, ok := parsePart(o); ok {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b part) int { return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(b.end, a.end)) })
	next := ledger.EntryID(0)
	for _, p := range all {
		if p.first <= next && next < p.end && int64(next) < l.Entries {
			chosen, next = append(chosen, p), p.end
		}
	}
	if int64(next) < l.Entries {
		return nil, fmt.Errorf("%w: %s has nothing from entry %d on", ErrIncomplete, SeriesOf(l).Prefix(), next)
	}
	return chosen, nil
}

func listParts(ctx context.Context, store objectstore.Store, l *ledgerlist.Ledger) ([]part, error) {
	ls := Listing{}
	if err := ls.List(ctx, store, SeriesOf(l).Prefix()); err != nil {
		return nil, err
	}
	return ls.parts(l)
}

// CheckListed asks a store whether it has parts with all entries of a ledger.
func CheckListed(ctx context.Context, store objectstore.Store, l *ledgerlist.Ledger) error {
	_, err := listParts(ctx, store, l)
	return err
}

// Verify reads all parts of a ledger past the cache, and checks every block. progress gets the sizes of the blocks.
func (ls Listing) Verify(ctx context.Context, store objectstore.Store, l *ledgerlist.Ledger, progress func(bytes int64)) error {
	parts, err := ls.parts(l)
	for i := 0; err == nil && i < len(parts); i++ {
		err = verifyPart(ctx, store, l, parts[i], progress)
	}
	return err
}

func verifyPart(ctx context.Context, store objectstore.Store, l *ledgerlist.Ledger, p part, progress func(int64)) error {
	body, err := store.Get(ctx, p.key, 0, 0)
	if err != nil {
		return err
	}
	defer body.Close()
	from := bufio.NewReader(body)
	head, err := from.Peek(int(min(p.bytes, int64(maxHeaderBytes))))
	if err != nil {
		return fmt.Errorf("%s: %w", p.key, err)
	}
	blocks, err := decodeIndex(head, l, p)
	if err != nil {
		return err
	}
	_, err = from.Discard(int(blocks[0].offset))
	for i := 0; err == nil && i < len(blocks); i++ {
		_, err = readBlock(from, p.key, &blocks[i])
		progress(blocks[i].bytes)
	}
	return err
}
