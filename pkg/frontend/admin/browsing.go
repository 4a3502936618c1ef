package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/admin/browse"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/storage/ledger"
)

const subpathScan = "/scan"

// browseAPI shows pages of messages, from whichever brokers own the partitions.
type browseAPI struct {
	on       *adapter
	owners   *forwarder
	catalog  Catalog
	messages Messages
	schemas  Schemas
	offsets  *serving.Messages
	hasKafka bool
}

func (a *browseAPI) browseRoutes() []route {
	return []route{
		{
			"GET", pathOwn + "/messages" + pathTopicName, mayConsume, "a page of messages, decoded; acknowledges nothing",
			a.on.persistent(a.servePage),
		},
		{
			"GET", pathPersistent + subpathScan, superuser, "a partition's share of such a page; for other brokers",
			a.on.owner(a.serveScan),
		},
	}
}

func (a *browseAPI) servePage(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	q, err := browse.ParseQuery(r.URL.Query())
	if err != nil {
		return err
	}
	n, err := a.catalog.Partitions(r.Context(), name)
	if err != nil {
		return err
	}
	partitions, err := chosenPartitions(name, n, r.URL.Query().Get("partition"))
	if err != nil {
		return err
	}
	page, err := browse.Browse(r.Context(), q, partitions,
		func(ctx context.Context, partition int, q *browse.Query) (*browse.Scanned, error) {
			if n == 0 {
				return a.scanAtOwner(ctx, name, q)
			}
			scanned, err := a.scanAtOwner(ctx, name.WithPartition(partition), q)
			if errors.Is(err, catalog.ErrNoSuchTopic) { // not used yet
				return &browse.Scanned{End: true}, nil
			}
			return scanned, err
		})
	return reply(w, page, err)
}

// chosenPartitions returns the numbers of all n partitions of a topic, or the one that the caller has chosen.
func chosenPartitions(name naming.TopicName, n int, chosen string) (partitions []int, _ error) {
	if chosen != "" {
		i, err := number("partition", chosen, -1)
		if err == nil && (n > 0 && (i < 0 || i >= int64(n)) || n == 0 && i != int64(name.Partition)) {
			err = fmt.Errorf("%w: %s has %d partitions, and none with the number %d", errBadValue, name, n, i)
		}
		return []int{int(i)}, err
	}
	if n == 0 {
		return []int{name.Partition}, nil
	}
	for i := range n {
		partitions = append(partitions, i)
	}
	return partitions, nil
}

func (a *browseAPI) scanAtOwner(ctx context.Context, name naming.TopicName, q *browse.Query) (*browse.Scanned, error) {
	scanned := &browse.Scanned{}
	err := a.owners.atOwner(ctx, name,
		peerCall{method: http.MethodGet, subpath: subpathScan, query: q.Values(), answer: scanned}, func() (err error) {
			scanned, err = a.partition(name).Scan(ctx, q)
			return err
		})
	return scanned, err
}

func (a *browseAPI) serveScan(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	q, err := browse.ParseQuery(r.URL.Query())
	if err != nil {
		return err
	}
	scanned, err := a.partition(name).Scan(r.Context(), q)
	return reply(w, scanned, err)
}

func (a *browseAPI) partition(name naming.TopicName) browse.Partition {
	return browse.Partition{
		CheckOffsets: func(ctx context.Context) error {
			if !a.hasKafka {
				return kafkaadmin.ErrOff
			}
			_, err := a.offsets.OffsetRange(ctx, name, nil)
			return err
		},
		View: func(ctx context.Context) (managedledger.View, error) { return a.messages.View(ctx, name) },
		FindTime: func(ctx context.Context, millis int64) (ledger.Position, error) {
			id, err := a.messages.FindTime(ctx, name, millis)
			return serving.PositionOf(uint64(id.Ledger), uint64(id.Entry)), err
		},
		Schema: func(ctx context.Context, version int64) (schema.Stored, error) {
			return a.schemas.SchemaRegistry().Get(ctx, schema.IDOf(name), version)
		},
	}
}
