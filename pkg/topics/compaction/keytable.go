package compaction

// digest is the hash of a key. With 128 bits and secret seeds no two keys share one.
type digest [2]uint64

// messageID is the number of an entry in the input, counted from 1, with the index of a message in its lower bits. 0: none.
type messageID uint64

const indexBits = 28

// keyTable has the latest message of each key. It is a hash table with open addressing, because a map takes up to three times
// the memory, and does not say how much.
type keyTable struct {
	slots []keySlot // a power of two
	len   int
}

type keySlot struct {
	key    digest
	latest messageID
}

// slot returns the slot of a key, or the free one where it belongs.
func (t *keyTable) slot(key digest) *keySlot {
	for i := key[0]; ; i++ {
		if s := &t.slots[i&uint64(len(t.slots)-1)]; s.latest == 0 || s.key == key {
			return s
		}
	}
}

func (t *keyTable) get(key digest) messageID {
	if t.len == 0 {
		return 0
	}
	return t.slot(key).latest
}

func (t *keyTable) set(key digest, latest messageID) {
	if t.len >= len(t.slots)/8*7 {
		old := t.slots
		t.slots = make([]keySlot, max(64, 2*len(old)))
		for _, s := range old {
			if s.latest != 0 {
				*t.slot(s.key) = s
			}
		}
	}
	s := t.slot(key)
	if s.latest == 0 {
		t.len++
	}
	*s = keySlot{key, latest}
}
