package managedledger

import (
	"strings"
	"testing"

	"geminga/pkg/log/cursor"
)

func TestOptionsBoundTheState(t *testing.T) {
	o := Options{
		MaxUnackedRanges: cursor.UnackedRangesLimit + 1, MaxUnackedRangesInMetadata: cursor.UnackedRangesInMetadataLimit + 1,
		MaxBatchDeletedIndexes: cursor.UnackedRangesLimit + 1,
	}
	o.EnsureDefaults()
	err := o.Validate()
	for _, name := range []string{"MaxUnackedRanges,", "MaxUnackedRangesInMetadata,", "MaxBatchDeletedIndexes,"} {
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("too many ranges: %v", err)
		}
	}
	o.MaxUnackedRanges, o.MaxUnackedRangesInMetadata = cursor.UnackedRangesLimit, cursor.UnackedRangesInMetadataLimit
	o.MaxBatchDeletedIndexes = cursor.UnackedRangesLimit
	if err := o.Validate(); err != nil {
		t.Error(err)
	}
}
