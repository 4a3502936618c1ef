package kafkamove

import (
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/testkit/kafkatest"
)

// side reads batches such as "0a1,2b- !3a2". A record is its offset, key and value. The value - is null, and ! aborts a batch.
func side(text string) *records {
	r := &records{until: 10, fetch: func() ([]kafkaimport.Batch, error) { return nil, nil }}
	for batch := range strings.FieldsSeq(text) {
		batch, aborted := strings.CutPrefix(batch, "!")
		var all []kafkatest.Record
		for one := range strings.SplitSeq(batch, ",") {
			all = append(all, kafkatest.Record{Offset: int64(one[0] - '0'), Key: []byte(one[1:2])})
			if one[2:] != "-" {
				all[len(all)-1].Value = []byte(one[2:])
			}
		}
		data := kafkatest.Stored(all[0].Offset, all[len(all)-1].Offset+1, all, nil)
		r.batches = append(r.batches, kafkaimport.Batch{Data: data, Aborted: aborted})
	}
	return r
}

func TestComparison(t *testing.T) {
	for _, c := range []struct {
		compacted                   bool
		source, target, later, want string
	}{
		{false, "0a1,1b1 !2a2", "0a1,1b1 !2a2", "", "3"},
		{false, "0a1,2b1 3c1", "0a1 2b1 3c1", "", "3"},
		{false, "0a1 1b1 2c1", "0a1", "", "3 lacking:2@1"},
		{false, "0a1", "1a1", "", "1 lacking:1@0 surplus:1@1"},
		{false, "0a1 1b- !2c1 3d1", "0a2 1b 2c1 3e1", "", "4 differing:4@0"},
		{true, "2a3", "0a1 1a2 2a3", "", "1"},
		{true, "3b1", "0a1 1a- !2c1 3b1", "", "1"},
		{true, "1b1", "0a1 1b1", "5a2", "1"},
		{true, "2b1", "0a1 2b1", "5c1", "1 undeleted:1@0"},
		{true, "!2a2", "0a1 !2a2", "", "1 undeleted:1@0"},
	} {
		both := newComparison(c.compacted)
		if both.run(side(c.source), side(c.target)) != nil || both.end(side(c.later)) != nil {
			t.Fatal("a batch cannot be read")
		}
		got := fmt.Sprint(both.records)
		for kind, f := range both.faults {
			if f.count > 0 {
				got += fmt.Sprintf(" %s:%d@%d", []string{"lacking", "differing", "surplus", "undeleted"}[kind], f.count, f.first)
			}
		}
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
