package protocol

import (
	"encoding/binary"

	"geminga/pkg/sys/protoscan"
	"geminga/rpc/pulsarpb"
)

// These are the frequent frames of a replicator, which is a producer within a broker.

// BeginSend appends what comes before the payload section in a SEND frame, without a transaction. The caller appends the section,
// and calls EndSend with the frame.
func BeginSend(b []byte, s *Send) []byte {
	w := open(b, pulsarpb.BaseCommand_SEND)
	w.u64(1, s.ProducerID)
	w.u64(2, s.SequenceID)
	if s.NumMessages > 1 {
		w.u64(3, uint64(s.NumMessages))
	}
	if s.HighestSequenceID != 0 {
		w.u64(6, s.HighestSequenceID)
	}
	if s.IsChunk {
		w.u64(7, 1)
	}
	if s.Marker {
		w.u64(8, 1)
	}
	return w.close(0)
}

// EndSend fills in the size of a frame.
func EndSend(frame []byte) { binary.BigEndian.PutUint32(frame, uint32(len(frame)-lengthSize)) }

// Decode reads a SEND_RECEIPT from Frame.Body.
func (r *SendReceipt) Decode(body []byte) error {
	*r = SendReceipt{}
	var req protoscan.Required
	f := protoscan.Fields{Rest: body}
	for f.Next() {
		switch f.Num {
		case 1:
			req.Saw(0, f.SetU64(&r.ProducerID))
		case 2:
			req.Saw(1, f.SetU64(&r.SequenceID))
		case 3:
			r.decodeID(f.Raw)
		case 4:
			f.SetU64(&r.HighestSequenceID)
		}
	}
	if f.Bad || req != 0b11 {
		return badCommand("SEND_RECEIPT")
	}
	return nil
}

func (r *SendReceipt) decodeID(id []byte) {
	for f := (protoscan.Fields{Rest: id}); f.Next(); {
		switch f.Num {
		case 1:
			f.SetU64(&r.Ledger)
		case 2:
			f.SetU64(&r.Entry)
		}
	}
}
