package kafkareaders

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
)

// A message whose last chunk has not come is forgotten after a day, or when so many newer ones are incomplete.
const (
	incompleteFor = 24 * time.Hour
	maxIncomplete = 1000
)

// ChunkedMessages are those that begin in one ledger and end in a later one, or may yet. Kafka's readers get such a message at
// the offset of its last chunk, so one that is past the first chunk still needs that chunk's ledger.
type ChunkedMessages struct {
	incomplete []chunkedMessage
	complete   []chunkedMessage // at most one for each First
}

type chunkedMessage struct {
	First ledger.ID `json:"first"`
	Last  int64     `json:"last"`            // the offset of its last chunk; nobody while it is incomplete
	ID    uint64    `json:"id,omitempty"`    // while it is incomplete
	Since int64     `json:"since,omitempty"` // likewise; ms
}

// Stored takes the entries of the log in order. Those that are no chunks may be left out.
func (c *ChunkedMessages) Stored(entry []byte, at ledger.Position) {
	var section entryformat.Section
	var meta entryformat.Metadata
	var broker entryformat.BrokerEntry
	if section.Parse(entry) != nil || meta.Parse(section.Metadata) != nil || meta.Chunks <= 1 ||
		broker.Parse(section.BrokerEntry) != nil {
		return
	}
	hash := fnv.New64a()
	fmt.Fprintf(hash, "%q%d", meta.UUID, meta.PublishTime)
	id := hash.Sum64()
	i := slices.IndexFunc(c.incomplete, func(m chunkedMessage) bool { return m.ID == id })
	switch last := meta.ChunkID == meta.Chunks-1; {
	case i < 0 && !last:
		c.incomplete = append(c.incomplete, chunkedMessage{First: at.Ledger, Last: nobody, ID: id, Since: time.Now().UnixMilli()})
		c.incomplete = c.incomplete[max(0, len(c.incomplete)-maxIncomplete):]
	case i >= 0 && last:
		first := c.incomplete[i].First
		c.incomplete = slices.Delete(c.incomplete, i, i+1)
		if first != at.Ledger {
			c.complete = slices.DeleteFunc(c.complete, func(m chunkedMessage) bool { return m.First == first })
			c.complete = append(c.complete, chunkedMessage{First: first, Last: int64(broker.Index)})
		}
	}
}

// FirstNeeded returns the first entry that a reader needs whose offset is in the entry at p.
func (c *ChunkedMessages) FirstNeeded(offset int64, p ledger.Position) ledger.Position {
	for _, m := range slices.Concat(c.complete, c.incomplete) {
		if m.Last >= offset && !m.abandoned() {
			p = earlier(p, ledger.Position{Ledger: m.First})
		}
	}
	return p
}

func (m chunkedMessage) abandoned() bool {
	return m.Last == nobody && time.Since(time.UnixMilli(m.Since)) > incompleteFor
}

// Encode forgets the messages that begin before the log does, and returns the others for a checkpoint.
func (c *ChunkedMessages) Encode(firstLedger ledger.ID) json.RawMessage {
	useless := func(m chunkedMessage) bool { return m.First < firstLedger || m.abandoned() }
	c.complete, c.incomplete = slices.DeleteFunc(c.complete, useless), slices.DeleteFunc(c.incomplete, useless)
	if len(c.complete)+len(c.incomplete) == 0 {
		return nil
	}
	value, _ := json.Marshal(slices.Concat(c.complete, c.incomplete)) // numbers cannot fail
	return value
}

// Decode restores what Encode has returned.
func (c *ChunkedMessages) Decode(value json.RawMessage) error {
	var all []chunkedMessage
	if value == nil {
		return nil
	}
	if err := json.Unmarshal(value, &all); err != nil {
		return fmt.Errorf("the checkpoint of chunked messages: %w", err)
	}
	for _, m := range all {
		if m.Last == nobody {
			c.incomplete = append(c.incomplete, m)
		} else {
			c.complete = append(c.complete, m)
		}
	}
	return nil
}
