package kafka

import "geminga/pkg/storage/ledger"

// answer is the response to one request. It is written when it is complete, and all before it are written.
type answer struct {
	buf     []byte  // the frame, without the batches
	batches []piece // of a Fetch
	waiting int     // receipts, or the handler
	silent  bool    // acks=0
	failed  bool    // a partition of a Produce has an error
}

// piece is stored bytes that belong into a frame, and are not copied there.
type piece struct {
	at      int // in answer.buf
	payload ledger.Payload
}

// maxKept bounds the buffers that are kept for the next answers.
const maxKept = 16 << 10

func (a *answer) reset() {
	for i := range a.batches {
		a.batches[i].payload.Release()
	}
	if cap(a.buf) > maxKept {
		a.buf = nil
	}
	*a = answer{buf: a.buf[:0]}
}

// answerQueue holds the answers that a connection owes, by numbers that rise. Loop-owned.
type answerQueue struct {
	first uint64
	owed  []*answer
	free  []*answer
}

func (q *answerQueue) add() (*answer, uint64) {
	if len(q.free) == 0 {
		q.free = append(q.free, &answer{})
	}
	a := q.free[len(q.free)-1]
	q.free, q.owed = q.free[:len(q.free)-1], append(q.owed, a)
	return a, q.first + uint64(len(q.owed)-1)
}

func (q *answerQueue) at(number uint64) *answer { return q.owed[number-q.first] }
