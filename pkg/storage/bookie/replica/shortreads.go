package replica

import (
	"context"
	"time"

	"geminga/rpc/bookiepb"
)

// The reads of one ReadShort come one after the other. Beyond these bounds they are faster by themselves, side by side.
const (
	shortReadBytes  = 64 << 10 // of one, unless its first entry is larger
	shortReadsBytes = 1 << 20
	shortReadsTime  = 100 * time.Millisecond
)

// ReadShort implements bookiepb.BookieServer.
func (s *LedgerService) ReadShort(ctx context.Context, req *bookiepb.ReadShortRequest) (*bookiepb.ReadShortResponse, error) {
	out, size, began := &bookiepb.ReadShortResponse{}, 0, time.Now()
	for _, read := range req.GetReads() {
		if size >= shortReadsBytes || time.Since(began) >= shortReadsTime {
			break
		}
		read.MaxBytes = min(read.GetMaxBytes(), shortReadBytes)
		answer := &bookiepb.ReadResponse{First: read.GetFirst()}
		err := s.ServeRead(ctx, read, func(b *bookiepb.ReadBody) error {
			answer.Count, answer.Entries = answer.Count+b.Count, append(answer.Entries, b.Entries...)
			return ctx.Err()
		})
		if err != nil {
			return nil, err
		}
		out.Reads, size = append(out.Reads, answer), size+len(answer.Entries)
	}
	return out, nil
}
