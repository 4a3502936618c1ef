package placement

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// A member of the metadata group is replaced when it is dead or leaves, one at a time, by a bookie that lives and is not in
// the group, of another rack if there is one.
func TestReplaceMember(t *testing.T) {
	for _, c := range []struct{ name, hosts, group, votes, want string }{
		{"all are well", "a b c d", "0:abc", "abc", ""},
		{"one is dead", "a! b c d", "0:abc", "abc", "0:dbc(a)"},
		{"nobody is left", "a! b c", "0:abc", "abc", ""},
		{"one leaves", "a b- c d", "0:abc", "abc", "0:adc(b)"},
		{"the dead one first", "a b- c! d", "0:abc", "abc", "0:abd(c)"},
		{"while one moves nobody else does", "a b c! d e", "0:dbc(a)", "abc", ""},
		{"nor one who leaves", "a b- c d e", "0:dbc(a)", "abcd", ""},
		{"a newcomer that dies on the way", "a! b c d! e", "0:dbc(a)", "abc", "0:ebc(ad)"},
		{"but not one that votes", "a! b c d! e", "0:dbc(a)", "abcd", ""},
		{"one that comes no further", "a! b c d= e", "0:dbc(a)", "abc", "0:ebc(ad)"},
		{"a newcomer dies, and one that votes", "a! b! c d e f! g", "0:bcdef(a)", "abcde", "0:bcdeg(af)"},
		{"a newcomer comes no further, and one that votes dies", "a! b! c d e f= g", "0:bcdef(a)", "abcde", "0:bcdeg(af)"},
		{"most are silent", "a! b! c! d e", "0:abc", "abc", ""},
		{"half are", "a! b! c d", "0:abc", "abc", "0:dbc(a)"},
		{"most have gone long ago", "a! b c d v! w! x! y! z!", "0:abc", "abc", "0:dbc(a)"},
		{"a newcomer dies while the group grows", "a b c! d", "0:abc+", "a", "0:abd+(c)"},
		{"who leaves takes nothing", "a! b c d- e", "0:abc", "abc", "0:ebc(a)"},
	} {
		g := parseGroups(c.group)[0]
		m, ok := newPlanner(parseHosts(c.hosts), nil, 3).ReplaceMember(&g, strings.Split(c.votes, ""))
		if got := showGroup(&m.Info); ok != (c.want != "") || ok && got != c.want {
			t.Errorf("%s: %s %t, want %s", c.name, got, ok, c.want)
		}
	}
}

// A metadata group of one gets two more members as soon as they are there, and never fewer or more.
func TestGrowMembers(t *testing.T) {
	for _, c := range []struct {
		name, hosts, group string
		factor             int
		want               string
	}{
		{"alone", "a", "0:a", 3, ""},
		{"two", "a b", "0:a", 3, ""},
		{"three", "a b c", "0:a", 3, "0:abc+"},
		{"three of five", "a b c d e", "0:a", 5, "0:abc+"},
		{"other racks", "a/1 b/1 c/2 d/3", "0:a", 3, "0:acd+"},
		{"one is not to have copies", "a b c", "0:a", 1, ""},
		{"three stay three", "a b c d e", "0:abc", 5, ""},
		{"it grows", "a b c d", "0:abc+", 3, ""},
		{"it moves", "a- b c d", "0:b(a)", 3, ""},
	} {
		g := parseGroups(c.group)[0]
		m, ok := newPlanner(parseHosts(c.hosts), nil, c.factor).GrowMembers(&g)
		if got := showGroup(&m.Info); ok != (c.want != "") || ok && got != c.want {
			t.Errorf("%s: %s %t, want %q", c.name, got, ok, c.want)
		}
	}
}

// parseHosts reads "a b/r1 c!" into hosts: an id, perhaps a rack, and what is the matter with it: ! dead, - leaving, # full,
// ~ silent for a moment, ? not known yet, * full before it had got all of its groups, = comes no further in groups 0 and 1.
func parseHosts(text string) []Host {
	var out []Host
	for _, word := range strings.Fields(text) {
		h := Host{
			Dead: strings.Contains(word, "!"), Leaving: strings.Contains(word, "-"), Full: strings.Contains(word, "#"),
			Suspect: strings.Contains(word, "?"),
		}
		h.Silent = strings.Contains(word, "~")
		if strings.Contains(word, "*") {
			h.Full, h.Lacks = true, []ledger.GroupID{1, 2}
		}
		if strings.Contains(word, "=") {
			h.Lacks = []ledger.GroupID{ledger.MetadataGroup, 1}
		}
		h.ID, h.Rack, _ = strings.Cut(strings.Trim(word, "!-#~?*="), "/")
		out = append(out, h)
	}
	return out
}

// parseGroups reads "1:abc 2:bcd(a) 3:abc+": replicas, those on their way out, and + for a group that grows and had
// the first one only.
func parseGroups(text string) []metadata.GroupInfo {
	var out []metadata.GroupInfo
	for _, word := range strings.Fields(text) {
		var id int
		var rest string
		if _, err := fmt.Sscanf(strings.ReplaceAll(word, ":", " "), "%d %s", &id, &rest); err != nil {
			panic(err)
		}
		replicas, former, _ := strings.Cut(strings.TrimSuffix(rest, ")"), "(")
		g := metadata.GroupInfo{ID: ledger.GroupID(id), Replicas: strings.Split(strings.TrimSuffix(replicas, "+"), "")}
		if strings.HasSuffix(replicas, "+") {
			g.Growing = g.Replicas[1:]
		}
		if former != "" {
			g.Former = strings.Split(former, "")
		}
		out = append(out, g)
	}
	return out
}

func showGroup(g *metadata.GroupInfo) string {
	s := fmt.Sprintf("%d:%s", g.ID, strings.Join(g.Replicas, ""))
	if len(g.Growing) > 0 {
		s += "+"
	}
	if len(g.Former) > 0 {
		s += "(" + strings.Join(g.Former, "") + ")"
	}
	return s
}

func showMoves(moves []Move) string {
	var all []string
	for _, m := range moves {
		all = append(all, showGroup(&m.Info))
	}
	return strings.Join(all, " ")
}

func TestCreateGroups(t *testing.T) {
	for _, c := range []struct {
		name, hosts, members, groups string
		per, rf                      int
		want                         string
	}{
		{"nobody yet", "", "c a b", "", 1, 3, ""},
		{"a member is missing", "a b", "a b c", "", 1, 3, ""},
		{"three", "c a b", "a b c", "", 1, 3, "1:abc 2:bca 3:cab"},
		{"one has not answered yet", "a b c d?", "a b c", "1:abc 2:bca", 1, 3, ""},
		{"one has not answered and leaves", "a b c d?-", "a b c", "1:abc 2:bca", 1, 3, "3:cab"},
		{"nothing left to do", "a b c", "a b c", "1:abc 2:bca 3:cab", 1, 3, ""},
		{"two each", "a b c", "a b c", "", 2, 3, "1:abc 2:bca 3:cab 4:abc 5:bca 6:cab"},
		{"one more each", "a b c", "a b c", "1:abc 2:bca 3:cab", 2, 3, "4:abc 5:bca 6:cab"},
		{"alone", "a", "a", "", 2, 3, "1:a 2:a"},
		{"a fourth comes", "a b c d", "a b c", "1:abc 2:bca 3:cab", 1, 3, "4:dab"},
		{"five members", "a b c d e", "a b c d e", "", 1, 3, "1:abc 2:bcd 3:cde 4:dea 5:eab"},
		{"interrupted", "a b c", "a b c", "1:abc", 1, 3, "2:bca 3:cab"},
		{"dead, leaving and full ones get nothing", "a b! c- d# e f", "a", "", 1, 3, "1:aef 2:efa 3:fae"},
		{"one of three restarts", "a b c~", "a b c", "1:abc 2:bca 3:cab", 2, 3, "4:abc 5:bac"},
		{"one of three is full", "a b# c", "a b c", "", 1, 3, "1:acb 2:cab"},
		{"one of three is lost, or leaves", "a b c! d-", "a b c", "", 1, 3, "1:ab 2:ba"},
		{"most restart: a group needs a leader", "a b~ c~", "a", "", 1, 3, "1:a"},
		{"one of four restarts", "a b~ c d", "a", "", 1, 3, "1:acd 2:cda 3:dac"},
		{"three racks of two", "a/1 b/1 c/2 d/2 e/3 f/3", "a", "", 1, 3, "1:ace 2:bce 3:cea 4:dea 5:eac 6:fac"},
		{"two racks", "a/1 b/1 c/1 d/2", "a", "", 1, 3, "1:adb 2:bdc 3:cda 4:dab"},
		{"a rack that is not known is one of its own", "a/1 b/1 c d", "a", "", 1, 3, "1:acd 2:bcd 3:cda 4:dac"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for _, g := range newPlanner(parseHosts(c.hosts), parseGroups(c.groups), c.rf).Create(strings.Fields(c.members), c.per) {
				got = append(got, showGroup(&g))
			}
			if s := strings.Join(got, " "); s != c.want {
				t.Errorf("got %q, want %q", s, c.want)
			}
		})
	}
}

func TestReplace(t *testing.T) {
	const five = "1:abc 2:bcd 3:cde 4:dea 5:eab"
	for _, c := range []struct{ name, hosts, groups, want string }{
		{"all is well", "a b c d e", five, ""},
		{"nowhere to go", "a b c!", "1:abc 2:bca 3:cab", ""},
		{"one is dead", "a! b c d e", five, "1:dbc(a) 4:deb(a)"},
		{"one leaves", "a- b c d e", five, "1:dbc(a) 4:deb(a)"},
		{"the first is dead: who leads least is first", "a! b c d", "1:abc 2:bcd 3:cdb", "1:dbc(a)"},
		{"few at a time", "a! b c d e", "1:dbc(a) 2:bcd 3:cde 4:dec(a) 5:eab", ""},
		{"the next when one is done", "a! b c d e", "1:dbc 2:bcd 3:cde 4:dec(a) 5:eab", "5:ecb(a)"},
		{"a newcomer dies under way", "a! b c d! e", "1:dbc(a)", "1:ebc(ad)"},
		{"one that leaves waits for the change before it", "a- b- c d e", "1:dbc(a)", ""},
		{"one that was given up is back, and the newcomer is not", "a b c d!", "1:dbc(a)", "1:abc(d)"},
		{"nobody can take the place of a newcomer: the others go on", "a! b c d! e#", "1:dbc(a) 2:eab", "2:ecb(a)"},
		{"a newcomer fills up under way", "a! b c d* e", "1:dbc(a)", "1:ebc(ad)"},
		{"the next one, too: not all are to be full", "a! b c d* e* f", "1:ebc(ad) 2:abc", "2:fbc(a)"},
		{"but for one that leaves", "a! b c d* e*- f", "1:ebc(ad)", "1:fbc(ade)"},
		{"a newcomer comes no further", "a! b c d= e", "1:dbc(a)", "1:ebc(ad)"},
		{"nor the next one", "a! b c d= e= f", "1:ebc(ad)", ""},
		{"a newcomer comes no further, and there is no other", "a! b c d=", "1:dbc(a)", ""},
		{"the only one to be fills up when it has got everything", "a- b# c", "1:b(a)", "1:c(ab)"},
		{"so does the next one", "a- b# c# d", "1:c(ab)", ""},
		{"one of three may", "a- b c d# e", "1:dbc(a)", ""},
		{"one that is full and lacks something while nothing moves", "a b c* d", "1:abc", ""},
		{"a dead one does not wait", "a- b! c d e", "1:dbc(a)", "1:dec(ab)"},
		{"a dead one before one that leaves", "a- b! c d e", "1:abc", "1:adc(b)"},
		{"most are silent", "a! b! c! d e", five, ""},
		{"half are", "a! b! c d", "1:abc", "1:dbc(a)"},
		{"most have gone long ago", "a! b c d v! w! x! y! z!", "1:abc", "1:dbc(a)"},
		{"the full and the leaving take nothing", "a! b c d# e- f", "1:abc", "1:fbc(a)"},
		{"another rack", "a/1! b/2 c/3 d/2 e/3 f/1", "1:abc 2:fde 3:fde", "1:bfc(a)"},
		{"racks before load, load before the rest", "a/1! b/2 c/3 d/1 e/1", "1:abc 2:dbc", "1:ebc(a)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			moves := newPlanner(parseHosts(c.hosts), parseGroups(c.groups), 3).Moves()
			for _, m := range moves {
				if slices.Contains(m.Info.Replicas, m.Out) || !slices.Contains(m.Info.Replicas, m.In) ||
					!slices.Contains(m.Info.Former, m.Out) {
					t.Errorf("%s for %s gives %s", m.In, m.Out, showGroup(&m.Info))
				}
			}
			if s := showMoves(moves); s != c.want {
				t.Errorf("got %q, want %q", s, c.want)
			}
		})
	}
}

// A group that began with too few replicas gets more when there are bookies for them.
func TestGrow(t *testing.T) {
	for _, c := range []struct {
		name, hosts, groups string
		factor              int
		want                string
	}{
		{"one of one", "a", "1:a", 3, ""},
		{"a second one would only be one more to lose", "a b", "1:a 2:ba", 3, ""},
		{"but for a group that is to have two", "a b", "1:a", 2, "1:ab+"},
		{"two need a third most", "a b c", "1:a 2:ba 3:cab", 3, "2:bac+"},
		{"then the next", "a b c", "1:a 2:bac 3:cab", 3, "1:abc+"},
		{"few at a time", "a b c", "1:abc+ 2:ba 3:cab", 3, ""},
		{"two at a time", "a b c d e f", "1:a 2:ba 3:a 4:a", 3, "2:bac+ 1:ade+"},
		{"and room for what is lost meanwhile", "a b c! d e", "1:ade+ 2:abc 3:a", 3, "2:abd(c)"},
		{"the least busy", "a b c d", "1:a 2:bcd 3:bcd 4:dbc", 3, "1:abc+"},
		{"other racks", "a/1 b/1 c/2 d/3", "1:a", 3, "1:acd+"},
		{"one is lost while three join", "a b! c d", "1:a", 3, "1:acd+"},
		{"one is silent", "a b~ c", "1:a", 3, ""},
		{"who it is copied from is silent", "a~ b c d", "1:a", 3, ""},
		{"or has not been heard", "a? b c d", "1:a", 3, ""},
		{"the full and the leaving take nothing", "a b# c- d", "1:a", 3, ""},
		{"what leaves moves before others grow", "a b- c d", "1:a 2:abc", 3, "2:adc(b)"},
		{"who leaves goes first", "a- b c d", "1:a", 3, "1:b(a)"},
		{"a newcomer dies under way", "a b! c d", "1:abc+", 3, "1:adc+(b)"},
		{"and nobody can take its place", "a b! c", "1:abc+ 2:ca", 3, ""},
		{"a newcomer fills up under way", "a b* c d", "1:abc+", 3, "1:adc+(b)"},
		{"and nobody has room: it stays what it was", "a b* c", "1:abc+ 3:cab", 3, "1:a(bc)"},
		{"nor for the next one", "a b* c* d", "1:adc+(b)", 3, "1:a(bdc)"},
		{"a newcomer comes no further, and may again", "a b= c", "1:abc+", 3, ""},
		{"a newcomer that leaves waits", "a b- c d", "1:abc+", 3, ""},
		{"the setting was raised", "a b c d e", "1:abc 2:bcd 3:cde", 5, "1:abced+"},
		{"and there are four", "a b c d", "1:abc", 5, ""},
		{"or lowered", "a b c d", "1:abc", 1, ""},
		{"most are silent", "a b! c! d! e!", "1:a 2:bcd 3:cde", 3, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			if s := showMoves(newPlanner(parseHosts(c.hosts), parseGroups(c.groups), c.factor).Moves()); s != c.want {
				t.Errorf("got %q, want %q", s, c.want)
			}
		})
	}
}

// Two of five die at once, and with them groups that had two replicas there. Those never move, and the others are moved
// nevertheless.
func TestLostGroupsHoldUpNoOthers(t *testing.T) {
	hosts, groups := parseHosts("a! b! c d e"), parseGroups("1:abc 2:bcd 3:cde 4:dea 5:eab")
	for range 10 {
		b := newPlanner(hosts, groups, 3)
		b.idle = map[ledger.GroupID]bool{1: true, 5: true}
		for _, m := range b.Moves() {
			groups[m.Info.ID-1] = m.Info
			if !b.idle[m.Info.ID] {
				groups[m.Info.ID-1] = m.Info.Settled()
			}
		}
	}
	for _, g := range groups[1:4] {
		if slices.Contains(g.Replicas, "a") || slices.Contains(g.Replicas, "b") {
			t.Errorf("%s was not moved", showGroup(&g))
		}
	}
}

// However bookies die and leave, a group keeps its number of replicas, no bookie is in it twice, and once nothing changes
// any more no replica is on a bookie that is dead or leaves, as long as there are enough others.
func TestReplaceSettles(t *testing.T) {
	hosts := parseHosts("a/1 b/2 c/3 d/1 e/2 f/3 g")
	groups := newPlanner(hosts, nil, 3).Create([]string{"a"}, 2)
	for _, gone := range []int{0, 3, 6, 1} {
		hosts[gone].Dead, hosts[gone].Leaving = gone%2 == 0, gone%2 == 1
		for round := 0; ; round++ {
			moves := newPlanner(hosts, groups, 3).Moves()
			if len(moves) == 0 {
				break
			}
			if round > 10*len(groups) {
				t.Fatal("it never ends")
			}
			for _, m := range moves {
				at := slices.IndexFunc(groups, func(g metadata.GroupInfo) bool { return g.ID == m.Info.ID })
				groups[at] = m.Info.Settled()
			}
		}
		for _, g := range groups {
			seen := map[string]bool{}
			for _, r := range g.Replicas {
				h := newPlanner(hosts, nil, 3).host(r)
				if seen[r] || h.Dead || h.Leaving {
					t.Errorf("%s after %s has gone", showGroup(&g), hosts[gone].ID)
				}
				seen[r] = true
			}
			if len(g.Replicas) != 3 {
				t.Errorf("%s has not three replicas", showGroup(&g))
			}
		}
	}
}

// A record that cannot be read does not make its id free.
func TestBadGroupRecordStopsPlacement(t *testing.T) {
	good := metadata.Item{Key: metadata.GroupKey(1), Value: []byte(`{"id":1,"replicas":["a"]}`), Version: 1}
	if got, err := GroupRecords(map[string]metadata.Item{good.Key: good}); err != nil || len(got) != 1 || got[0].ID != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	for name, value := range map[string]string{
		"junk": "junk", "another group's": `{"id":3,"replicas":["a"]}`, "nobody's": `{"id":2}`,
	} {
		bad := metadata.Item{Key: metadata.GroupKey(2), Value: []byte(value), Version: 1}
		_, err := GroupRecords(map[string]metadata.Item{good.Key: good, bad.Key: bad})
		if !errors.Is(err, ErrBadGroupRecord) || !strings.Contains(err.Error(), bad.Key) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
