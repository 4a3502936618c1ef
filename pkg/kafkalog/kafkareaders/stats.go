package kafkareaders

import (
	"cmp"
	"slices"
	"time"

	"geminga/pkg/observe/series"
)

// Stats are the readers of a partition at one moment.
type Stats struct {
	Groups  []GroupStats
	Outside []FetcherStats // the fetchers that are not known to be members of a group
}

// GroupStats describe a group in one partition.
type GroupStats struct {
	Group
	Lag int64
	// Keeps says that the group keeps its backlog from being trimmed.
	Keeps bool
	// Where the entry at the group's offset has not been found, BacklogBytes is estimated from the lag, and OldestStored is zero.
	// BacklogBytes is -1 if a topic has been closed by a build that stored no Sizes.
	BacklogBytes int64
	OldestStored time.Time
	Fetchers     []FetcherStats
}

// FetcherStats describe a connection that fetches a partition.
type FetcherStats struct {
	Client
	Serial    uint64 // tells it from the partition's other fetchers
	Offset    int64
	Out       series.Flow
	LastFetch time.Time

	WaitsForStore bool
}

// Stats gives done the stats, perhaps inline.
func (s *Set) Stats(done func(Stats)) {
	s.measureSoon(func() {
		var st Stats
		if groups := s.groups(); len(groups) > 0 {
			now := Summary{Released: s.released, Gaps: s.env.Managed.Gaps(), Sizes: s.sizes()}
			st.Groups = now.groupStats(groups, s.env.EndOfMessages(), !s.env.Rules().Ignored)
		}
		st.assign(s.Fetchers.stats())
		done(st)
	})
}

// GroupStats returns what can be told of groups while the topic is closed. See Group.Lag for end.
func (s *Summary) GroupStats(groups []Group, end int64) []GroupStats {
	return s.groupStats(groups, end, s.Claim.Any)
}

func (s *Summary) groupStats(groups []Group, end int64, keep bool) (all []GroupStats) {
	for _, g := range groups {
		st := GroupStats{Group: g, Lag: g.Lag(s.Released, end, s.Gaps), Keeps: keep}
		if st.Lag > 0 {
			size := s.Sizes.at(max(g.Offset, s.Released), end, s.Gaps)
			st.BacklogBytes = size.Bytes
			if size.Stored != 0 {
				st.OldestStored = time.UnixMilli(size.Stored)
			}
		}
		all = append(all, st)
	}
	return all
}

// stats returns those that count as consumers, first the one that has fetched last.
func (fs *Fetchers) stats() (all []FetcherStats) {
	fs.each(func(f *fetcher, now time.Time) {
		st := FetcherStats{Client: f.Client, Serial: f.serial, Offset: f.offset, Out: f.out.Read(now), LastFetch: f.last}
		st.WaitsForStore = f.waitsForStore
		if f.waiting {
			st.LastFetch = now
		}
		if f.within(activeFor, now) {
			all = append(all, st)
		}
	})
	slices.SortFunc(all, func(a, b FetcherStats) int {
		return cmp.Or(b.LastFetch.Compare(a.LastFetch), cmp.Compare(a.Serial, b.Serial))
	})
	return all
}

// assign gives each fetcher to a group. A Fetch names no group, so this goes by the client's id and host. If several groups have
// such a member, it takes one that has no fetcher yet, and of those the one whose offset is nearest.
func (st *Stats) assign(fetchers []FetcherStats) {
	byMember := map[Member][]*GroupStats{}
	for i := range st.Groups {
		g := &st.Groups[i]
		for _, m := range g.Members {
			if n := len(byMember[m]); n == 0 || byMember[m][n-1] != g {
				byMember[m] = append(byMember[m], g)
			}
		}
	}
	for _, f := range fetchers {
		candidates := byMember[f.Member]
		if len(candidates) == 0 {
			st.Outside = append(st.Outside, f)
			continue
		}
		distance := func(g *GroupStats) int64 { return max(f.Offset-g.Offset, g.Offset-f.Offset) }
		g := slices.MinFunc(candidates, func(a, b *GroupStats) int {
			return cmp.Or(cmp.Compare(len(a.Fetchers), len(b.Fetchers)), cmp.Compare(distance(a), distance(b)))
		})
		g.Fetchers = append(g.Fetchers, f)
	}
}
