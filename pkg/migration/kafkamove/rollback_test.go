package kafkamove

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/migration/kafkaclient"
)

// returnedSide reads records on Kafka such as "5a@0 6b": the offset, the value, and the sequence number if the rollback has written
// it.
func returnedSide(text string, start int64) *records {
	r := side("")
	r.from = start
	for word := range strings.FieldsSeq(text) {
		offset, h := int64(word[0]-'0'), &kafkabatch.Header{ProducerID: -1}
		if len(word) > 2 {
			h = &kafkabatch.Header{ProducerID: 7, BaseSequence: int32(word[3] - '0')}
		}
		r.decoded = append(r.decoded, record{kafkabatch.Record{Key: []byte("k"), Value: []byte(word[1:2])}, offset, false, h})
	}
	return r
}

func TestReturnedRecordsAreComparedAndOffsetsTranslated(t *testing.T) {
	const geminga = "2ka !3kx 5kb,6kc" // the switch was at offset 2
	for name, c := range map[string]struct {
		kafka            string
		start, committed int64
		compacted        bool
		want             string // the translations of the offsets 1 to 7, and the faults
	}{
		"all":                      {"2a@0 3b@1 4c@2", 2, 1, false, "1 2 3 3 3 4 5"},
		"another producer's":       {"2a@0 3z 4b@1 5c@2", 2, 1, false, "1 2 3 3 3 3 3 foreign"},
		"the group has read those": {"2z 3a@0 4b@1 5c@2", 2, 3, false, "1 2 4 4 4 5 6 foreign"},
		"compaction":               {"4c@2", 2, 1, true, "1 2 2 2 2 2 5"},
		"a loss":                   {"2a@0 4c@2", 2, 1, false, "1 2 3 3 3 3 5 missing"},
		"retention":                {"4c@2", 4, 1, false, "1 2 2 2 2 2 5 expired"},
		"damage":                   {"2a@0 3y@1 4c@2", 2, 1, false, "1 2 3 3 3 4 5 changed"},
		"a duplicate":              {"2a@0 3a@0 4b@1 5c@2", 2, 1, false, "1 2 3 3 3 5 6 duplicated"},
	} {
		p := &partition{topic: &topic{compacted: c.compacted, deletes: !c.compacted}, switchEnd: 2}
		r := &returner{partition: p, producer: kafkaclient.Producer{ID: 7}, unreadFrom: 1}
		for offset := range int64(7) {
			r.offsets = append(r.offsets, &groupOffset{onGeminga: kafkaclient.Committed{Offset: offset + 1}, onKafka: c.committed})
		}
		r.compare(side(geminga), returnedSide(c.kafka, c.start))
		var got []string
		for _, o := range r.offsets {
			got = append(got, fmt.Sprint(o.translated))
		}
		out := r.result
		for kind, f := range map[string]fault{
			"missing": out.missing, "expired": out.expired, "changed": out.changed, "duplicated": out.duplicated, "foreign": out.foreign,
		} {
			if f.count > 0 {
				got = append(got, kind)
			}
		}
		if strings.Join(got, " ") != c.want || out.records != 3 {
			t.Errorf("%s: %v, of %d records", name, got, out.records)
		}
	}
}

func TestSequenceNumbersWrap(t *testing.T) {
	for _, n := range []int64{0, 5, math.MaxInt32, math.MaxInt32 + 1, 3 << 31} {
		for _, near := range []int64{max(0, n-1000), n, n + 1000} {
			if got := unwrap(n&math.MaxInt32, near); got != n {
				t.Errorf("%d near %d: %d", n, near, got)
			}
		}
	}
}
