package kafkaoffset

// MaxGapChoice bounds the gap that an operator chooses for one restore. It keeps offsets far below those of the clock, at which a
// later restore may go on.
const MaxGapChoice = 1_000_000_000_000

// GapChoice is a gap whose size an operator has chosen, in place of one that ends at the clock.
type GapChoice struct {
	// Size is the most offsets that the partition can have given out after the backup.
	Size int64 `json:"size"`
	// After is an offset of ResumeAt, or 0. It is set if the backup has caught the log between an earlier restore and its first
	// opening. The lost records have then followed the gap of that restore.
	After int64 `json:"after,omitempty"`
}

// End returns the offset of the first new record of a log that ends at an offset.
func (c *GapChoice) End(end int64) int64 {
	if c.After != 0 {
		end = Gaps{}.Resume(end, c.After).End()
	}
	return end + c.Size
}

// ResumeWith is Resume for a chosen gap. One without offsets is not listed.
func (l Gaps) ResumeWith(end int64, c *GapChoice) Gaps {
	if c.End(end) == end {
		return l
	}
	return l.Resume(end, c.End(end))
}
