package inventory

import (
	"slices"
	"strings"

	"geminga/pkg/topics/topicstats"
)

// GroupFigures is what the topics of one of Kafka's groups tell about it.
type GroupFigures struct {
	Topics   []string `json:"topics"`
	Lag      *int64   `json:"lag"`      // nil: no topic tells of the group, or one is incomplete
	Progress State    `json:"progress"` // the worst on any topic
	Why      string   `json:"why"`

	topics []*Topic
}

// Groups holds the share of each group in each topic, by the group's id.
type Groups map[string][]groupShare

type groupShare struct {
	topic *Topic
	*Subscription
}

// Groups returns those of the visible topics.
func (s *Snapshot) Groups(v Viewer) Groups {
	groups := Groups{}
	for _, t := range s.visibleTo(v) {
		for _, sub := range t.subscriptions {
			if sub.Type == typeKafka {
				groups[*sub.Group] = append(groups[*sub.Group], groupShare{t, sub})
			} else if sub.ShareGroup {
				groups[sub.Name] = append(groups[sub.Name], groupShare{t, sub})
			}
		}
	}
	return groups
}

// Of sums the shares of one group.
func (g Groups) Of(id string) GroupFigures {
	f := GroupFigures{Topics: []string{}, Progress: Empty}
	var lag int64
	for _, share := range g[id] {
		lag += share.Backlog
		f.Lag, f.Topics, f.topics = &lag, append(f.Topics, share.Topic), append(f.topics, share.topic)
		if share.State.rank() > f.Progress.rank() {
			f.Progress, f.Why = share.State, share.explained().Why
		}
	}
	if slices.ContainsFunc(f.topics, func(t *Topic) bool { return t.Incomplete }) {
		f.Lag = nil
	}
	return f
}

// MatchesGroup looks for the words in the names of the group and of its topics.
func (q *Query) MatchesGroup(id string, f GroupFigures) bool {
	names := []string{strings.ToLower(id)}
	for _, t := range f.topics {
		names = append(names, t.lowerName)
	}
	return q.matches(f.Progress, names...) && (q.tenant+q.namespace == "" || slices.ContainsFunc(f.topics, q.covers))
}

// groupID undoes what the stats of a topic do to the name of a group when a subscription has taken it.
func groupID(name string, byName map[string]*Subscription) string {
	for {
		shorter, marked := strings.CutSuffix(name, topicstats.GroupSuffix)
		taken := byName[shorter]
		if !marked || taken == nil || taken.Type == typeKafka {
			return name
		}
		name = shorter
	}
}
