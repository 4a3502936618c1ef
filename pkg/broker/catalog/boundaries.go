package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// MaxBundles is the most that a namespace can have.
const MaxBundles = 1 << 16

// ErrBadBundle says that a range is no bundle of its namespace, or cannot be split as asked.
var ErrBadBundle = errors.New("invalid bundle range")

// TopicHash decides which bundle has the topic of this full name. It is Pulsar's hash.
func TopicHash(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) }

// Range is the hashes of a bundle: from Low to before High. The last bundle has High too.
type Range struct{ Low, High uint32 }

// String returns the bundle's name.
func (r Range) String() string { return fmt.Sprintf("0x%08x_0x%08x", r.Low, r.High) }

// Has reports whether the topic of this full name is in the bundle.
func (r Range) Has(name string) bool {
	hash := TopicHash(name)
	return hash >= r.Low && (hash < r.High || r.High == math.MaxUint32)
}

// Key returns the key of the bundle's owner record.
func (r Range) Key(ns naming.NamespaceName) string {
	return metadata.OwnerKey(ns.Tenant, ns.Local(), r.String())
}

// Boundaries divide the hashes of a namespace into bundles. They ascend from 0 to math.MaxUint32.
type Boundaries []uint32

func evenBoundaries(bundles int) Boundaries {
	b, size := make(Boundaries, bundles+1), (1<<32)/uint64(bundles)
	for i := range bundles {
		b[i] = uint32(uint64(i) * size)
	}
	b[bundles] = math.MaxUint32
	return b
}

func (b Boundaries) valid() bool {
	return len(b) >= 2 && len(b) <= MaxBundles+1 && b[0] == 0 && b[len(b)-1] == math.MaxUint32 &&
		slices.IsSorted(b) && len(slices.Compact(slices.Clone(b))) == len(b)
}

// Of returns the bundle of the topic of this full name.
func (b Boundaries) Of(name string) Range { return b.At(TopicHash(name)) }

// At returns the bundle that has a hash.
func (b Boundaries) At(hash uint32) Range {
	i, found := slices.BinarySearch(b[:len(b)-1], hash)
	if !found {
		i--
	}
	return Range{b[i], b[i+1]}
}

// Named returns the bundle that has this name.
func (b Boundaries) Named(name string) (r Range, _ error) {
	if _, err := fmt.Sscanf(name+"\n", "0x%x_0x%x\n", &r.Low, &r.High); err != nil {
		return r, fmt.Errorf("%w %.40q: expected a name like %s", ErrBadBundle, name, b.At(0))
	}
	if found := b.At(r.Low); found != r {
		return r, fmt.Errorf("%w %s: the namespace has %s there", ErrBadBundle, r, found)
	}
	return r, nil
}

// without returns the bundles of b that other does not have.
func (b Boundaries) without(other Boundaries) (ranges []Range) {
	for i := range len(b) - 1 {
		if r := (Range{b[i], b[i+1]}); other.At(r.Low) != r {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// bundlesData is Pulsar's JSON of Boundaries.
type bundlesData struct {
	Boundaries []string `json:"boundaries"`
	NumBundles int      `json:"numBundles"`
}

// MarshalJSON writes what the admin API shows.
func (b Boundaries) MarshalJSON() ([]byte, error) {
	data := bundlesData{NumBundles: len(b) - 1}
	for _, hash := range b {
		data.Boundaries = append(data.Boundaries, fmt.Sprintf("0x%08x", hash))
	}
	return json.Marshal(data)
}

// stored returns the field of a namespace's record: the number of even bundles, or else the list. A build that knows no
// splits cannot decode a list, and so takes no bundle that overlaps another.
func (b Boundaries) stored() json.RawMessage {
	var value any = []uint32(b)
	if slices.Equal(b, evenBoundaries(len(b)-1)) {
		value = len(b) - 1
	}
	text, _ := json.Marshal(value) // numbers always encode
	return text
}

// boundaries is the inverse of stored; nil if the namespace has none yet.
func (r *namespaceRecord) boundaries() (b Boundaries, _ error) {
	var n int
	switch text := r.fields[fieldBundles]; {
	case text == nil:
	case json.Unmarshal(text, &n) == nil && n > 0 && n <= MaxBundles:
		b = evenBoundaries(n)
	case json.Unmarshal(text, &b) != nil || !b.valid():
		return nil, fmt.Errorf("the bundles of the namespace do not decode: %.100s", text)
	}
	return b, nil
}
