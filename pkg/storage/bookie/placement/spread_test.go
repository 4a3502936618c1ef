package placement

import (
	"strings"
	"testing"
	"time"

	"geminga/rpc/bookiepb"
)

func TestSpread(t *testing.T) {
	const grown = "1:abc 2:bca 3:cab 4:dab"
	large := &bookiepb.StatusResponse{Room: 100, Groups: []*bookiepb.GroupStatus{{Group: 1}, {Group: 2}, {Group: 3, Bytes: 10}}}
	answers := map[string]*bookiepb.StatusResponse{"a": large, "b": large, "c": large, "d": large, "s": {Room: 15}}
	for _, c := range []struct{ name, earlier, hosts, groups, want string }{
		{"even", "", "a b c", "1:abc 2:bca 3:cab", ""},
		{"a fourth bookie", "", "a b c d", grown, "3:cdb(a) 1:adc(b)"},
		{"within its rack", "", "a/1 b/2 c/3 d/3", grown, "2:bda(c)"},
		{"racks come later", "", "a/1 b/1 c/2 d/3", "1:abc 2:bcd", "1:adc(b)"},
		{"all in one of three racks", "", "a/1 b/1 d/1 c/2 s/3", "1:abd", "1:acd(b) 1:acs(d)"},
		{"a replica has no rack yet", "", "a/1 b/1 c d/3", "1:abc", ""},
		{"the other bookie has no rack yet", "", "a/1 b/1 c/2 d", "1:abc", ""},
		{"one rack", "", "a/1 b/1 c/1 d/1", "1:abc", ""},
		{"two racks", "", "a/1 b/1 c/2 d/2", "1:abc", ""},
		{"one is silent", "", "a b c~ d", grown, ""},
		{"one leaves", "", "a- b c d", grown, ""},
		{"a group changes", "", "a b c d", "1:abc(d) 2:bca 3:cab 4:dab", ""},
		{"the new one is full", "", "a b c d#", grown, ""},
		{"the new one was full", "a b c d#", "a b c d", grown, ""},
		{"an old one is full", "", "a# b c d", grown, "3:cdb(a)"},
		{"it has no room for group 3", "", "a b c s", "1:abc 2:bca 3:cab 4:sab", "2:bcs(a) 1:asc(b)"},
		{"leaders", "", "a b c", "1:abc 2:abc 3:abc 4:bca 5:cab", "1:bac"},
	} {
		census, groups := Census{elapsed: time.Second, Answers: answers}, parseGroups(c.groups)
		census.Spread(newPlanner(parseHosts(c.earlier), groups, 3), time.Hour)
		var moves []string
		for round := range 20 {
			if m, ok := census.Spread(newPlanner(parseHosts(c.hosts), groups, 3), 5*time.Second); ok {
				moves, groups[m.Info.ID-1] = append(moves, showGroup(&m.Info)), m.Info.Settled()
				if round < 5 {
					t.Errorf("%s: a move after %d s", c.name, round)
				}
			}
		}
		if got := strings.Join(moves, " "); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
