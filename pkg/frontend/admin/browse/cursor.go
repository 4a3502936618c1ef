package browse

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/storage/ledger"
)

// Place is the point just before a message, which need not exist. The zero Place is before all.
type Place struct {
	Ledger int64 `json:"ledger"`
	Entry  int64 `json:"entry"`
	Index  int64 `json:"index"` // in a batch
}

// latest is after all messages.
func latest() Place { return Place{Ledger: math.MaxInt64} }

func placeOf(p ledger.Position, index int) Place {
	return Place{int64(p.Ledger), int64(p.Entry), int64(index)}
}

func (p Place) position() ledger.Position {
	return ledger.Position{Ledger: ledger.ID(p.Ledger), Entry: ledger.EntryID(p.Entry)}
}

func (p Place) before(o Place) bool {
	return cmp.Or(cmp.Compare(p.Ledger, o.Ledger), cmp.Compare(p.Entry, o.Entry), cmp.Compare(p.Index, o.Index)) < 0
}

func (p Place) String() string { return fmt.Sprintf("%d:%d:%d", p.Ledger, p.Entry, p.Index) }

// parsePlace reads ledger:entry or ledger:entry:index.
func parsePlace(text string) (p Place, ok bool) {
	parts := strings.Split(text, ":")
	if len(parts) != 2 && len(parts) != 3 {
		return p, false
	}
	for i, field := range []*int64{&p.Ledger, &p.Entry, &p.Index}[:len(parts)] {
		n, err := strconv.ParseUint(parts[i], 10, 63)
		*field = int64(n)
		if err != nil || i > 0 && n > maxNumber {
			return p, false
		}
	}
	return p, true
}

// maxNumber leaves room to count the entries and messages after one.
const maxNumber = math.MaxInt64 / 2

// Cursor has a place for each partition that is browsed, by its number; -1 is a topic without partitions.
type Cursor map[int]Place

// MarshalText is short, since a cursor of MaxPartitions must fit into a URL.
func (c Cursor) MarshalText() ([]byte, error) {
	var packed []byte
	for _, partition := range slices.Sorted(maps.Keys(c)) {
		p := c[partition]
		for _, n := range []int64{int64(partition) + 1, p.Ledger, p.Entry, p.Index} {
			packed = binary.AppendUvarint(packed, uint64(n))
		}
	}
	return base64.RawURLEncoding.AppendEncode(nil, packed), nil
}

func parseCursor(text string) (Cursor, bool) {
	packed, err := base64.RawURLEncoding.DecodeString(text)
	c := Cursor{}
	for len(packed) > 0 {
		var fields [4]int64
		for i := range fields {
			n, size := binary.Uvarint(packed)
			if size <= 0 || n > maxNumber {
				return nil, false
			}
			fields[i], packed = int64(n), packed[size:]
		}
		c[int(fields[0]-1)] = Place{fields[1], fields[2], fields[3]}
	}
	return c, err == nil && len(c) > 0
}
