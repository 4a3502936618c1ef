package naming

import (
	"errors"
	"strings"
	"testing"
)

func TestASegmentHasOneName(t *testing.T) {
	for _, local := range []string{"x", "a b%2F:ä", "x-partition-01", "0000-ffff-7", strings.Repeat("x", 950)} {
		whole, scalable, err := ParseAnyName("topic://t/n/" + local)
		segment := whole.WithSegment(0, 0xffff, 1<<62)
		again, bad := ParseTopicName(segment.String())
		if err != nil || bad != nil || !scalable || again != segment || again.Partitioned() != whole || again.SegmentID() != 1<<62 {
			t.Errorf("%s: %+v: %v, %v", local, again, err, bad)
		}
	}
	for _, rest := range []string{
		"", "x", "t/n/x", "t/n/x/", "t/n//0000-ffff-0", "t/n/x/0000-FFFF-0", "t/n/x/0-ffff-0", "t/n/x/0000-ffff-01", "t/n/x/0000-ffff--1",
		"t/n/x/0000-ffff-1x", "t/c/n/x/0000-ffff-0", "t/n/x-partition-0/0000-ffff-0",
	} {
		if name, err := ParseTopicName("segment://" + rest); !errors.Is(err, ErrBadTopicName) {
			t.Errorf("%s: %+v, %v", rest, name, err)
		}
	}
	if _, err := ParseTopicName("topic://t/n/x"); !errors.Is(err, ErrScalable) {
		t.Error(err)
	}
}
