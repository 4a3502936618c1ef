package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// stats is the part of a topic's statistics that is printed as text.
type stats struct {
	ControllerBroker string
	AutoScale        struct{ Policy struct{ Enabled bool } }
	Layout           struct{ Segments map[int64]segment }
	Subscriptions    map[string]struct {
		Type       string
		MsgBacklog int64
		Consumers  []struct {
			ConsumerName string
			SegmentIDs   []int64
		}
	}
}

type segment struct {
	State, OwnerBroker string
	HashRange          struct{ Start, End int }
	ChildIDs           []int64
	EntryBuckets       int
	StorageSize        int64
	Load               struct{ MsgRateIn, ByteRateIn float64 }
}

func show(ctx context.Context, c call) error {
	var all json.RawMessage
	var st stats
	if err := c.Admin.Do(ctx, http.MethodGet, adminclient.ScalablePath(c.topic)+"/stats", nil, &all); err != nil {
		return err
	}
	if err := json.Unmarshal(all, &st); err != nil {
		return fmt.Errorf("%w: %w", adminclient.ErrBadAnswer, err)
	}
	return c.Show(all, func() {
		scaling := "by hand"
		if st.AutoScale.Policy.Enabled {
			scaling = "automatic"
		}
		c.Out.Fields("Topic", c.topic.AsScalable(), "Controller", st.ControllerBroker, "Scaling", scaling)
		printSegments(c, &st)
		printSubscriptions(c, &st)
	})
}

func printSegments(c call, st *stats) {
	var rows [][]string
	for _, id := range slices.Sorted(maps.Keys(st.Layout.Segments)) {
		s := st.Layout.Segments[id]
		rows = append(rows, []string{
			strconv.FormatInt(id, 10), fmt.Sprintf("%04x-%04x", s.HashRange.Start, s.HashRange.End), strings.ToLower(s.State),
			joined(s.ChildIDs), strconv.Itoa(s.EntryBuckets), session.Rates(s.Load.MsgRateIn, s.Load.ByteRateIn),
			units.RoughSize(s.StorageSize), s.OwnerBroker,
		})
	}
	c.Out.Line("")
	c.Out.Table([]string{">SEGMENT", "HASHES", "STATE", "CHILDREN", ">BUCKETS", ">IN", ">STORED", "BROKER"}, rows)
}

func printSubscriptions(c call, st *stats) {
	if len(st.Subscriptions) == 0 {
		return
	}
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(st.Subscriptions)) {
		s := st.Subscriptions[name]
		var consumers []string
		for _, k := range s.Consumers {
			consumers = append(consumers, k.ConsumerName+":"+joined(k.SegmentIDs))
		}
		rows = append(rows, []string{name, strings.ToLower(s.Type), units.Count(s.MsgBacklog), strings.Join(consumers, " ")})
	}
	c.Out.Line("")
	c.Out.Table([]string{"SUBSCRIPTION", "TYPE", ">BACKLOG", "CONSUMERS AND THEIR SEGMENTS"}, rows)
}

func joined(ids []int64) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}
