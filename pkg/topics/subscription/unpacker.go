package subscription

import (
	"bytes"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/sharedbuf"
	"geminga/pkg/topics/keyshared"
)

// unpacker looks into a batch for the keys of its messages, and makes the entries of single messages. It has only scratch memory.
// Its decoders are large, so the subscriptions of a broker share a pool of unpackers.
type unpacker struct {
	kafkabatch.Splitter
	hasher keyshared.Hasher

	messages []keyedMessage // of the mixed batch that inspect has last found
	listed   []replayEntry
	firstKey []byte

	buffer *sharedbuf.Buffer // for the entries of single messages
	free   []byte            // what is left of it
}

type keyedMessage struct {
	index int32
	hash  keyshared.Hash
}

const (
	splitBufferBytes = 32 << 10
	maxKeptMessages  = 1 << 16
)

// borrowUnpacker returns the dispatcher's unpacker. returnUnpacker must follow before the dispatch ends.
func (d *dispatcher) borrowUnpacker() *unpacker {
	if d.unpacker == nil {
		d.unpacker, _ = d.unpackers.Get().(*unpacker)
	}
	if d.unpacker == nil {
		d.unpacker = &unpacker{}
	}
	return d.unpacker
}

func (d *dispatcher) returnUnpacker() {
	u := d.unpacker
	if u == nil {
		return
	}
	u.Close()
	u.buffer.Release()
	u.buffer, u.free, d.unpacker = nil, nil, nil
	if cap(u.messages) > maxKeptMessages {
		u.messages, u.listed = nil, nil
	}
	d.unpackers.Put(u)
}

// inspectEntry is inspect for any entry.
func (u *unpacker) inspectEntry(entry []byte) (info entryInfo) {
	var section entryformat.Section
	var md entryformat.Metadata
	if section.Parse(entry) != nil || md.Parse(section.Metadata) != nil {
		return entryInfo{hash: u.hasher.None()}
	}
	u.inspect(entry, &section, &md, &info)
	return info
}

// inspect sets the hash of a batch, and whether it is mixed. The key in a batch's own metadata is only that of its first message,
// and the Go client leaves the ordering key out. So it counts only if the messages have no keys, or cannot be seen.
//
// Messages without a key have no order, and go with the first message that has one.
func (u *unpacker) inspect(entry []byte, section *entryformat.Section, md *entryformat.Metadata, info *entryInfo) {
	keyed := false
	if u.OpenParsed(entry, section, md) {
		info.hash, keyed, info.mixed = u.compareKeys()
		if info.mixed {
			u.hashMessages(info.hash)
		}
		info.unpacked = !u.Malformed()
	}
	if !keyed || !info.unpacked {
		info.hash, info.mixed = u.hasher.Hash(md), false
	}
}

// compareKeys returns the hash of the first key, and whether another key has another hash.
func (u *unpacker) compareKeys() (first keyshared.Hash, keyed, mixed bool) {
	for u.Next() {
		switch key := u.Key(); {
		case key == nil:
		case !keyed:
			first, keyed, u.firstKey = keyshared.HashOf(key), true, append(u.firstKey[:0], key...)
		case !bytes.Equal(key, u.firstKey) && keyshared.HashOf(key) != first:
			return first, true, true
		}
	}
	return first, keyed, false
}

func (u *unpacker) hashMessages(keyless keyshared.Hash) {
	u.messages = u.messages[:0]
	for u.Rewind(); u.Next(); {
		m := keyedMessage{u.Index(), keyless}
		if key := u.Key(); key != nil {
			m.hash = keyshared.HashOf(key)
		}
		u.messages = append(u.messages, m)
	}
}

// list returns the messages of the mixed batch at p under their split ids, and goes back to the first of them.
func (u *unpacker) list(p ledger.Position) []replayEntry {
	u.listed = slices.Grow(u.listed[:0], len(u.messages))
	for _, m := range u.messages {
		u.listed = append(u.listed, replayEntry{keyshared.SplitID(p, m.index, u.Size()), keyshared.ReplayInfo{Hash: m.hash, Messages: 1}})
	}
	u.Rewind()
	return u.listed
}

// payloadOf returns an entry that has one message of the open batch. The messages must be asked for in order.
func (u *unpacker) payloadOf(index int32) ledger.Payload {
	u.Seek(index) // inspect has seen it
	entry := u.Entry()
	if len(entry) > len(u.free) {
		u.buffer.Release()
		u.buffer = sharedbuf.Get(max(len(entry), splitBufferBytes))
		u.free = u.buffer.Bytes()
	}
	n := copy(u.free, entry)
	payload := ledger.Payload{Data: u.free[:n:n], Owner: u.buffer}
	payload.Retain()
	u.free = u.free[n:]
	return payload
}
