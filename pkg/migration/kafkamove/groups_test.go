package kafkamove

import (
	"testing"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration/kafkaclient"
)

func TestWhichOffsetAGroupGets(t *testing.T) {
	const none = -1
	name := kafkaclient.Partition{Topic: "t"}
	group := func(offset int64, active bool) map[string]kafkaclient.Group {
		g := kafkaclient.Group{Active: active}
		if offset != none {
			g.Offsets = map[kafkaclient.Partition]kafkaclient.Committed{name: {Offset: offset}}
		}
		return map[string]kafkaclient.Group{"g": g}
	}
	for what, c := range map[string]struct {
		source, target map[string]kafkaclient.Group
		copied, want   int64
		switchedAt     int64
	}{
		"the first":                    {group(50, true), group(none, false), 100, 50, 0},
		"before any record":            {group(50, true), group(none, false), 0, 10, 0},
		"ahead of the copy":            {group(50, true), group(10, false), 30, 30, 0},
		"it has moved":                 {group(50, false), group(20, true), 100, none, 0},
		"it has read there, and rests": {group(50, false), group(70, false), 100, none, 0},
		"it is back on Kafka":          {group(50, true), group(70, false), 100, 50, 0},
		"it ends after the switch":     {group(100, false), group(70, false), 150, 100, 100},
		"it has read late records":     {group(100, false), group(70, false), 150, none, 90},
	} {
		one := &topic{mark: kafkaimport.Mark{Source: "a/b", Switched: c.switchedAt > 0, Ends: c.switchedAt}}
		one.partitions = []*partition{{topic: one, start: 10, stable: 100, end: 100, copied: c.copied}}
		s := survey{journal: &journal{}, byName: map[string]*topic{"t": one}, groups: c.source, targetGroups: c.target}
		if got, ok := s.toCommit("g")[name]; ok != (c.want != none) || ok && got.Offset != c.want {
			t.Errorf("%s: %d, %t", what, got.Offset, ok)
		}
	}
}
