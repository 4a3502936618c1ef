package layout

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Rules say when a topic scales by itself. The names in JSON are those of Pulsar's policy. Rates are per second and segment.
type Rules struct {
	Enabled     bool `json:"enabled"`
	MinSegments int  `json:"minSegments"`
	MaxSegments int  `json:"maxSegments"`
	// MaxMerges ends the merging of segments that have this many merges among their ancestors in the graph.
	MaxMerges int `json:"maxDagDepth"`

	SplitCooldown    int `json:"splitCooldownSeconds"`
	RebucketCooldown int `json:"rebucketCooldownSeconds"`
	MergeCooldown    int `json:"mergeCooldownSeconds"`
	MergeWindow      int `json:"mergeWindowSeconds"`

	SplitMessagesIn  float64 `json:"splitMsgRateInThreshold"`
	SplitBytesIn     float64 `json:"splitBytesRateInThreshold"`
	SplitMessagesOut float64 `json:"splitMsgRateOutThreshold"`
	SplitBytesOut    float64 `json:"splitBytesRateOutThreshold"`
	MergeMessagesIn  float64 `json:"mergeMsgRateInThreshold"`
	MergeBytesIn     float64 `json:"mergeBytesRateInThreshold"`
	MergeMessagesOut float64 `json:"mergeMsgRateOutThreshold"`
	MergeBytesOut    float64 `json:"mergeBytesRateOutThreshold"`

	// SplitForConsumers is the rate of messages from which surplus consumers get another segment, and not more buckets.
	SplitForConsumers float64 `json:"splitVsRebucketMinMsgRateInThreshold"`
	MaxBuckets        int     `json:"-"`
}

// DefaultRules are Pulsar's.
func DefaultRules() Rules {
	return Rules{
		Enabled: true, MinSegments: 1, MaxSegments: 64, MaxMerges: 10,
		SplitCooldown: 60, RebucketCooldown: 60, MergeCooldown: 300, MergeWindow: 300,
		SplitMessagesIn: 10_000, SplitBytesIn: 50e6, SplitMessagesOut: 50_000, SplitBytesOut: 250e6,
		MergeMessagesIn: 1000, MergeBytesIn: 5e6, MergeMessagesOut: 5000, MergeBytesOut: 25e6,
		SplitForConsumers: 1000, MaxBuckets: MaxBuckets,
	}
}

// With returns the rules with the fields of a policy in their places. It refuses a result that Check does.
func (r Rules) With(policy map[string]any) (Rules, error) {
	text, err := json.Marshal(policy)
	if err == nil {
		d := json.NewDecoder(bytes.NewReader(text))
		d.DisallowUnknownFields()
		err = d.Decode(&r)
	}
	if err != nil {
		return r, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return r, r.Check()
}

// Check refuses rules that contradict themselves.
func (r Rules) Check() error {
	split, merge := r.splitAt(), r.mergeAt()
	fault := ""
	switch {
	case r.MinSegments < 1 || r.MaxSegments < r.MinSegments || r.MaxSegments > MaxSegments/2:
		fault = fmt.Sprintf("minSegments and maxSegments must be in order, from 1 to %d", MaxSegments/2)
	case r.MaxBuckets < 1 || r.MaxBuckets > MaxBuckets:
		fault = fmt.Sprintf("a segment has from 1 to %d buckets", MaxBuckets)
	case min(r.MaxMerges, r.SplitCooldown, r.RebucketCooldown, r.MergeCooldown, r.MergeWindow) < 0 ||
		min(r.SplitForConsumers, merge.MessagesIn, merge.BytesIn, merge.MessagesOut, merge.BytesOut) < 0:
		fault = "no value may be negative"
	case !merge.below(split):
		fault = "each threshold for a merge must be below that for a split"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", ErrRefused, fault)
}

func (r Rules) splitAt() Load {
	return Load{r.SplitMessagesIn, r.SplitBytesIn, r.SplitMessagesOut, r.SplitBytesOut}
}

func (r Rules) mergeAt() Load {
	return Load{r.MergeMessagesIn, r.MergeBytesIn, r.MergeMessagesOut, r.MergeBytesOut}
}

// IsCold reports that a segment with this load may be merged.
func (r Rules) IsCold(l Load) bool { return l.below(r.mergeAt()) }

// Load is the traffic of a segment, per second.
type Load struct {
	MessagesIn  float64 `json:"msgRateIn"`
	BytesIn     float64 `json:"bytesRateIn"`
	MessagesOut float64 `json:"msgRateOut"`
	BytesOut    float64 `json:"bytesRateOut"`
}

func (l Load) below(limit Load) bool {
	return l.MessagesIn < limit.MessagesIn && l.BytesIn < limit.BytesIn && l.MessagesOut < limit.MessagesOut &&
		l.BytesOut < limit.BytesOut
}

// shareOf returns the greatest of the four ratios.
func (l Load) shareOf(limit Load) float64 {
	return max(l.MessagesIn/limit.MessagesIn, l.BytesIn/limit.BytesIn, l.MessagesOut/limit.MessagesOut, l.BytesOut/limit.BytesOut)
}
