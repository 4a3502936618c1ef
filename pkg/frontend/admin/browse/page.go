package browse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"geminga/pkg/sys/jobs"
	"slices"
)

// Page is the answer to a query.
type Page struct {
	Messages []Message `json:"messages"`
	Next     Cursor    `json:"next"`  // goes on in the same direction
	Start    Cursor    `json:"start"` // goes on in the other
	End      bool      `json:"end"`
	Work
}

const scansAtOnce = 16

// Browse scans the partitions with these numbers and merges what they find. A topic without partitions has the number -1.
func Browse(
	ctx context.Context, q *Query, partitions []int, scan func(ctx context.Context, partition int, q *Query) (*Scanned, error),
) (*Page, error) {
	if err := q.checkFits(partitions); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadQuery, err)
	}
	scanned, errs := make([]*Scanned, len(partitions)), make([]error, len(partitions))
	jobs.Some(len(partitions), scansAtOnce, func(i int) {
		scanned[i], errs[i] = scan(ctx, partitions[i], q.forPartition(partitions[i], len(partitions)))
	})
	if err := cmp.Or(errs...); err != nil { // a page without that partition would look complete
		return nil, err
	}
	page := &Page{Messages: q.merge(partitions, scanned), Next: Cursor{}, Start: Cursor{}, End: true}
	for i, s := range scanned {
		page.Start[partitions[i]], page.Next[partitions[i]] = s.Start, s.Reached
		if len(s.Found) > 0 {
			page.Next[partitions[i]] = s.Found[0].From
		}
		page.End = page.End && s.End && len(s.Found) == 0
		page.Work = Work{page.Work.Messages + s.Messages, page.Bytes + s.Bytes}
	}
	return page, nil
}

func (q *Query) checkFits(partitions []int) error {
	switch {
	case len(partitions) > MaxPartitions:
		return fmt.Errorf("the topic has %d partitions and at most %d are browsed at once: choose a partition",
			len(partitions), MaxPartitions)
	case q.fromID && len(partitions) > 1:
		return errors.New("a message id belongs to one partition: choose that partition")
	case q.cursor != nil && !slices.ContainsFunc(partitions, func(p int) bool {
		_, has := q.cursor[p]
		return has
	}):
		return errors.New("the cursor is of other partitions")
	}
	return nil
}

// merge takes messages out of scanned, in the order of their publish times. It stops at the time that the slowest unfinished
// partition has been read to, since that may have more messages before the others'.
func (q *Query) merge(partitions []int, scanned []*Scanned) []Message {
	sooner := func(a, b int64) bool { return a < b && !q.backward || a > b && q.backward }
	messages := []Message{}
	for len(messages) < q.limit {
		next := -1
		for i, s := range scanned {
			if len(s.Found) > 0 && (next < 0 || sooner(s.Found[0].Message.PublishTime, scanned[next].Found[0].Message.PublishTime)) {
				next = i
			}
		}
		if next < 0 {
			break
		}
		m := scanned[next].Found[0].Message
		if slices.ContainsFunc(scanned, func(s *Scanned) bool {
			return len(s.Found) == 0 && !s.End && sooner(s.Horizon, m.PublishTime)
		}) {
			break
		}
		m.Partition, scanned[next].Found = partitions[next], scanned[next].Found[1:]
		messages = append(messages, m)
	}
	return messages
}
