package offsetlog

import (
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/storage/ledger"
)

// maxChunkDistance is how many entries before its last chunk a message may begin.
const maxChunkDistance = 1 << 20

// joinChunks passes the entries from number i on to then. It ends them before the last chunk of a message, or if that comes
// first, replaces it by the whole message.
func (r *request) joinChunks(i int64, entries []ledger.Entry, then func([]ledger.Entry)) {
	last := slices.IndexFunc(entries, func(e ledger.Entry) bool { return kafkabatch.IsLastChunk(e.Payload.Data) })
	if last < 0 {
		then(entries)
		return
	}
	if last > 0 {
		ledger.ReleaseEntries(entries[last:])
		then(entries[:last])
		return
	}
	at, chunks := entries[0].Position, kafkabatch.NewChunks(entries[0].Payload.Data)
	ledger.ReleaseEntries(entries)
	r.collectChunks(chunks, i, max(r.first, i-maxChunkDistance), int64(chunks.Missing()), func() {
		then([]ledger.Entry{{Position: at, Payload: ledger.Payload{Data: chunks.Join()}}})
	})
}

// collectChunks looks for the missing chunks among the n entries before number end, and then further back as far as first.
func (r *request) collectChunks(chunks *kafkabatch.Chunks, end, first, n int64, then func()) {
	if chunks.Missing() == 0 || end <= first {
		then()
		return
	}
	from := max(first, end-n)
	left := end - from
	r.scan(from, int(min(left, maxEntries)), func(entry []byte) bool {
		chunks.Offer(entry)
		left--
		return left > 0 && chunks.Missing() > 0
	}, func() { r.collectChunks(chunks, from, first, 4*n, then) })
}
