package kafkagroups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/security/auth"
	"geminga/pkg/sys/jobs"
)

// brokerPatience bounds the wait for one broker's groups, which it may have to load first.
const brokerPatience = 10 * time.Second

// Row is a group in the list.
type Row struct {
	kafkaadmin.Summary
	inventory.GroupFigures
}

// Page is a part of the list.
type Page struct {
	inventory.Page
	Groups []Row `json:"groups"`
}

// Listing is what the topics tell about groups, and which of those are wanted.
type Listing struct {
	Snapshot *inventory.Snapshot
	Viewer   inventory.Viewer
	Query    *inventory.Query
}

// List returns a page of the groups that the caller may use, each once, by name. A broker that does not answer is a warning.
func (c *Cluster) List(ctx context.Context, who auth.Identity, l Listing) Page {
	summaries, warnings := c.summaries(ctx, who)
	figures, rows := l.Snapshot.Groups(l.Viewer), []Row{}
	for _, id := range slices.Sorted(maps.Keys(summaries)) {
		if row := (Row{summaries[id], figures.Of(id)}); l.Query.MatchesGroup(id, row.GroupFigures) {
			rows = append(rows, row)
		}
	}
	page, rows := inventory.Cut(l.Snapshot, l.Query, rows)
	page.Warnings = append(warnings, page.Warnings...)
	return Page{page, rows}
}

func (c *Cluster) summaries(ctx context.Context, who auth.Identity) (byID map[string]kafkaadmin.Summary, warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, brokerPatience)
	defer cancel()
	brokers := c.Brokers()
	names := slices.Sorted(maps.Keys(brokers))
	lists, errs := make([][]kafkaadmin.Summary, len(names)), make([]error, len(names))
	_ = jobs.Each(len(names), func(i int) error {
		errs[i] = c.patiently(ctx, func() (err error) {
			lists[i], err = brokers[names[i]].List(ctx, who)
			return err
		})
		return nil
	})
	byID, warnings = map[string]kafkaadmin.Summary{}, []string{}
	for i, list := range lists {
		if errs[i] != nil {
			warnings = append(warnings,
				fmt.Sprintf("the groups that the broker %s coordinates are missing: %v", names[i], errs[i]))
		}
		for _, s := range list {
			byID[s.ID] = s
		}
	}
	return byID, warnings
}
