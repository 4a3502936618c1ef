package verification

import (
	"fmt"
	"slices"
	"time"

	"geminga/pkg/remote/client"
)

// Kind says what is wrong with an entry of the source.
type Kind string

// The kinds of problem.
const (
	Missing       Kind = "missing"
	NotReplicated Kind = "notReplicated" // it is missing because its replicate_to leaves the target out
	FromElsewhere Kind = "fromElsewhere" // it is missing, and was published in another cluster
	Changed       Kind = "changed"
	OtherSchema   Kind = "otherSchema"
	TooLarge      Kind = "tooLarge" // for the target's consumers
	Passed        Kind = "passed"   // a subscription has lost it
)

// maxSamples is how many entries a Problem names.
const maxSamples = 20

// Problem is some entries of a partition that have the same thing wrong.
type Problem struct {
	Kind         Kind   `json:"kind"`
	Subscription string `json:"subscription,omitempty"` // of Passed
	// Acknowledged says that every subscription on the source has acknowledged them. It is set only for entries that the source
	// never sends.
	Acknowledged bool     `json:"acknowledged,omitempty"`
	Entries      int64    `json:"entries"`
	Messages     int64    `json:"messages"`
	First        []Sample `json:"first"`
}

// Sample names an entry of the source.
type Sample struct {
	ID         string    `json:"id"` // ledger:entry
	Producer   string    `json:"producer"`
	SequenceID uint64    `json:"sequenceId"`
	Published  time.Time `json:"published"`
	Messages   int32     `json:"messages"` // 0 for a chunk that is not the last of its message
}

func (s Sample) String() string {
	return fmt.Sprintf("%s (producer %s, sequence id %d, published %s)", s.ID, s.Producer, s.SequenceID,
		s.Published.Format(time.RFC3339))
}

// label is what a Sample is made of.
type label struct {
	producer            string
	sequence, published uint64
	messages            int32
}

func labelOf(e *client.Entry) label {
	return label{string(e.Metadata.ProducerName), e.Metadata.SequenceID, e.Metadata.PublishTime, messagesIn(e)}
}

func messagesIn(e *client.Entry) int32 {
	if m := &e.Metadata; m.Chunks > 1 && m.ChunkID < m.Chunks-1 {
		return 0
	}
	return max(1, e.Metadata.NumMessages)
}

// Totals count what has been read from the source.
type Totals struct {
	Entries  int64 `json:"entries"`
	Messages int64 `json:"messages"`
	Bytes    int64 `json:"bytes"`
}

// Add adds others to them.
func (t *Totals) Add(o Totals) {
	t.Entries += o.Entries
	t.Messages += o.Messages
	t.Bytes += o.Bytes
}

// Result is that of a partition.
type Result struct {
	Totals
	Problems []Problem `json:"problems,omitempty"`
}

// report adds an entry to the problem that is like the given one.
func (r *Result) report(like Problem, at Position, l label) {
	i := slices.IndexFunc(r.Problems, func(p Problem) bool {
		return p.Kind == like.Kind && p.Subscription == like.Subscription && p.Acknowledged == like.Acknowledged
	})
	if i < 0 {
		i, r.Problems = len(r.Problems), append(r.Problems, like)
	}
	p := &r.Problems[i]
	p.Entries++
	p.Messages += int64(l.messages)
	if len(p.First) < maxSamples {
		p.First = append(p.First, Sample{at.String(), l.producer, l.sequence, time.UnixMilli(int64(l.published)).UTC(), l.messages})
	}
}

func (r *Result) clone() Result {
	c := Result{r.Totals, slices.Clone(r.Problems)}
	for i := range c.Problems {
		c.Problems[i].First = slices.Clone(c.Problems[i].First)
	}
	return c
}
