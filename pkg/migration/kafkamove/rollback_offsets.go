package kafkamove

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// groupOffset is a group's offset in one partition on Geminga, on its way to Kafka.
type groupOffset struct {
	group     string
	partition *partition
	onGeminga kafkaclient.Committed
	onKafka   int64 // -1: none
	// mayRewind says that the group has not committed on Kafka since its offsets were copied. A lower offset on Geminga is then a
	// reset, and no stale copy.
	mayRewind bool

	translated int64 // the offset on Kafka from which the group gets all that it has not read
}

// groupOffsets returns the offsets that groups have changed on Geminga, sorted by group. Each is translated as if the clusters had
// the same offsets, which is true up to the switch.
func (s *survey) groupOffsets() (all []*groupOffset) {
	for _, id := range slices.Sorted(maps.Keys(s.targetGroups)) {
		source, target := s.groups[id], s.targetGroups[id]
		unchangedOnKafka, unchangedOnGeminga := s.unchanged(id, source), s.unchanged(id, target)
		for name, c := range target.Offsets {
			p := s.partition(name)
			o := &groupOffset{group: id, partition: p, onGeminga: c, onKafka: -1, mayRewind: unchangedOnKafka[name.Topic]}
			o.translated = min(c.Offset, p.end)
			if onKafka, known := source.Offsets[name]; known {
				o.onKafka = onKafka.Offset
			}
			hasChanged := c.Offset > o.onKafka || c.Offset < o.onKafka && o.mayRewind
			if o.onKafka < 0 || hasChanged && !unchangedOnGeminga[name.Topic] {
				all = append(all, o)
			}
		}
	}
	return all
}

// commitOnKafka returns the number of groups whose offsets it has set.
func (j *Job) commitOnKafka(ctx context.Context, all []*groupOffset, findings *migration.Findings) (groups int, _ error) {
	byGroup := map[string]kafkaclient.Offsets{}
	for _, o := range all {
		if o.translated > o.onKafka || o.translated < o.onKafka && o.mayRewind {
			if byGroup[o.group] == nil {
				byGroup[o.group] = kafkaclient.Offsets{}
			}
			byGroup[o.group][o.partition.Partition] = kafkaclient.Committed{Offset: o.translated, Metadata: o.onGeminga.Metadata}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byGroup)) {
		switch err := j.opts.retry(ctx, func() error { return j.kafka.Commit(ctx, id, byGroup[id]) }); {
		case errors.Is(err, kerr.UnknownMemberID):
			findings.Add(migration.Gap, "A group has members on Kafka, so its offsets cannot be set. Stop them, and "+
				"run rollback again.", id)
		case err != nil:
			return groups, err
		default:
			groups++
		}
	}
	return groups, nil
}

// translator translates the offsets of one partition while its records are compared. Kafka gets neither markers nor aborted
// records, and may have records of other producers between the returned ones, so the distance between the offsets varies.
type translator struct {
	all     []*groupOffset
	pending []*groupOffset         // not translated yet, sorted by their offsets on Geminga
	limits  map[*groupOffset]int64 // the first record that only Kafka has, and that the group has not read
	next    int64                  // on Kafka, after the last returned record so far
}

func newTranslator(offsets []*groupOffset, switchEnd int64) *translator {
	t := &translator{all: offsets, limits: map[*groupOffset]int64{}, next: switchEnd}
	t.pending = slices.SortedFunc(slices.Values(offsets), func(a, b *groupOffset) int {
		return cmp.Compare(a.onGeminga.Offset, b.onGeminga.Offset)
	})
	for ; len(t.pending) > 0 && t.pending[0].onGeminga.Offset <= switchEnd; t.pending = t.pending[1:] {
		t.pending[0].translated = t.pending[0].onGeminga.Offset
	}
	return t
}

// reach is called with the offset of each of Geminga's records, in order.
func (t *translator) reach(offset int64) {
	for ; len(t.pending) > 0 && t.pending[0].onGeminga.Offset <= offset; t.pending = t.pending[1:] {
		t.pending[0].translated = t.next
	}
}

// found is called after reach if Kafka has the record.
func (t *translator) found(onKafka int64) { t.next = onKafka + 1 }

// foreign notes a record that only Kafka has. A group resumes there at the latest, even if it then gets others a second time.
func (t *translator) foreign(onKafka int64) {
	for _, o := range t.all {
		if _, limited := t.limits[o]; !limited && o.onKafka <= onKafka {
			t.limits[o] = onKafka
		}
	}
}

func (t *translator) end() {
	t.reach(noRecord)
	for o, limit := range t.limits {
		o.translated = min(o.translated, limit)
	}
}
