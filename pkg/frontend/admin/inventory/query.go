package inventory

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// ErrBadQuery is wrapped by the errors of ParseQuery.
var ErrBadQuery = errors.New("bad query")

const (
	defaultLimit = 100
	maxLimit     = 100_000
	maxWords     = 20
)

// Query chooses a page of topics or subscriptions.
type Query struct {
	tenant, namespace string
	words             []string // in lower case
	state             State
	kind              string               // the type of a subscription
	figure            func(*Topic) float64 // to sort by; nil: the name
	descending        bool
	offset, limit     int
}

func figures() map[string]func(*Topic) float64 {
	return map[string]func(*Topic) float64{
		"name":          nil,
		"msgRateIn":     func(t *Topic) float64 { return t.MsgRateIn },
		"msgRateOut":    func(t *Topic) float64 { return t.MsgRateOut },
		"bytesRateIn":   func(t *Topic) float64 { return t.BytesRateIn },
		"bytesRateOut":  func(t *Topic) float64 { return t.BytesRateOut },
		"backlog":       func(t *Topic) float64 { return float64(t.Backlog) },
		"backlogBytes":  func(t *Topic) float64 { return float64(t.BacklogBytes) },
		"storageBytes":  func(t *Topic) float64 { return float64(t.StorageBytes) },
		"producers":     func(t *Topic) float64 { return float64(t.Producers) },
		"consumers":     func(t *Topic) float64 { return float64(t.Consumers) },
		"subscriptions": func(t *Topic) float64 { return float64(t.Subscriptions) },
		"partitions":    func(t *Topic) float64 { return float64(t.Partitions) },
		"state":         func(t *Topic) float64 { return float64(t.State.rank()) },
	}
}

// ParseQuery reads the parameters of a request.
func ParseQuery(values url.Values) (*Query, error) {
	q := &Query{
		tenant: values.Get("tenant"), namespace: values.Get("namespace"), state: State(values.Get("state")),
		kind: values.Get("type"), words: strings.Fields(strings.ToLower(values.Get("search"))),
	}
	var known bool
	order := values.Get("order")
	q.figure, known = figures()[cmp.Or(values.Get("sort"), "name")]
	q.descending = order == "desc" || order == "" && q.figure != nil
	offset, badOffset := strconv.ParseUint(cmp.Or(values.Get("offset"), "0"), 10, 31)
	limit, badLimit := strconv.ParseUint(cmp.Or(values.Get("limit"), strconv.Itoa(defaultLimit)), 10, 31)
	q.offset, q.limit = int(offset), int(limit)
	var fault string
	switch {
	case !known:
		fault = "sort must be one of " + strings.Join(slices.Sorted(maps.Keys(figures())), ", ")
	case !slices.Contains([]string{"", "asc", "desc"}, order):
		fault = "order must be asc or desc"
	case q.state != "" && q.state.rank() < 0:
		fault = "state must be empty, moving, waiting or stuck"
	case q.namespace != "" && !strings.Contains(q.namespace, "/"):
		fault = "namespace must be of the form tenant/namespace"
	case len(q.words) > maxWords:
		fault = fmt.Sprint("search takes at most ", maxWords, " words")
	case badOffset != nil:
		fault = "offset must be a whole number from 0"
	case badLimit != nil || limit > maxLimit:
		fault = fmt.Sprint("limit must be a whole number from 0 to ", maxLimit)
	default:
		return q, nil
	}
	return nil, fmt.Errorf("%w: %s", ErrBadQuery, fault)
}

func (q *Query) covers(t *Topic) bool {
	return (q.tenant == "" || q.tenant == t.name.Tenant) && (q.namespace == "" || q.namespace == t.name.NamespaceName().String())
}

func (q *Query) matches(state State, lowerNames ...string) bool {
	for _, word := range q.words {
		if !slices.ContainsFunc(lowerNames, func(name string) bool { return strings.Contains(name, word) }) {
			return false
		}
	}
	return q.state == "" || q.state == state
}

// Page says which part of a list is shown.
type Page struct {
	Total    int      `json:"total"`
	Offset   int      `json:"offset"`
	AsOf     int64    `json:"asOf"`
	Warnings []string `json:"warnings"`
}

// Cut returns the part of a list that a query asks for.
func Cut[T any](s *Snapshot, q *Query, all []T) (Page, []T) {
	rest := all[min(q.offset, len(all)):]
	return Page{len(all), q.offset, s.AsOf, s.Warnings}, rest[:min(q.limit, len(rest))]
}

// TopicPage is an answer of Topics.
type TopicPage struct {
	Page
	Topics []Topic `json:"topics"`
}

func (s *Snapshot) pageOfTopics(v Viewer, q *Query) TopicPage {
	type ranked struct {
		figure float64
		index  int
	}
	visible, sign := s.visibleTo(v), 1.0
	if q.descending {
		sign = -1
	}
	found := make([]ranked, 0, len(visible))
	for i, t := range visible {
		switch {
		case !q.covers(t) || !q.matches(t.State, t.lowerName):
		case q.figure == nil:
			found = append(found, ranked{sign * float64(i), i})
		default:
			found = append(found, ranked{sign * q.figure(t), i})
		}
	}
	slices.SortFunc(found, func(a, b ranked) int { return cmp.Or(cmp.Compare(a.figure, b.figure), a.index-b.index) })
	page, found := Cut(s, q, found)
	topics := make([]Topic, len(found))
	for i, f := range found {
		topics[i] = visible[f.index].shownTo(v)
	}
	return TopicPage{page, topics}
}

// SubscriptionPage is an answer of Subscriptions.
type SubscriptionPage struct {
	Page
	Subscriptions []Subscription `json:"subscriptions"`
}

// Subscriptions returns a page of those of the visible topics, the worst first.
func (s *Snapshot) Subscriptions(v Viewer, q *Query) SubscriptionPage {
	var found []*Subscription
	for _, t := range s.visibleTo(v) {
		for _, sub := range t.subscriptions {
			if (q.kind == "" || q.kind == sub.Type) && q.covers(t) && q.matches(sub.State, t.lowerName, strings.ToLower(sub.Name)) {
				found = append(found, sub)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b *Subscription) int {
		if a.State != b.State {
			return b.State.rank() - a.State.rank()
		}
		return cmp.Compare(b.Backlog, a.Backlog)
	})
	page, found := Cut(s, q, found)
	return SubscriptionPage{page, explainAll(found)}
}

func explainAll(subscriptions []*Subscription) []Subscription {
	shown := make([]Subscription, len(subscriptions))
	for i, s := range subscriptions {
		shown[i] = s.explained()
	}
	return shown
}
