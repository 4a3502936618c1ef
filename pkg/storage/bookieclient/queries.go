package bookieclient

import (
	"context"
	"slices"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// query is a Get or a List that waits for its batch. One of its callbacks is set.
type query struct {
	key  string
	get  func(metadata.Item, error)
	list func([]metadata.Item, error)
}

func (q *query) asked() bookierpc.Query { return bookierpc.Query{Key: q.key, Prefix: q.list != nil} }

func (q *query) answer(items []metadata.Item, err error) {
	switch {
	case q.list != nil:
		q.list(slices.Clone(items), err)
	case len(items) > 0:
		q.get(items[0], err)
	default:
		q.get(metadata.Item{Key: q.key}, err)
	}
}

// Get reads a key; version 0 means absent. Concurrent calls share a request that is sent after all of them were made.
func (c *Client) Get(key string, done func(metadata.Item, error)) {
	c.queries.add(struct{}{}, query{key: key, get: done})
}

// List reads all items whose keys start with prefix, in order of their keys. Calls share requests as in Get.
func (c *Client) List(prefix string, done func([]metadata.Item, error)) {
	c.queries.add(struct{}{}, query{key: prefix, list: done})
}

// sendQueries asks for a batch in one request. What that leaves unanswered gets a request of its own: a long list, or everything
// if the bookie is of an older build.
func (c *Client) sendQueries(_ struct{}, all []query, ended func()) {
	var distinct []bookierpc.Query
	index := make(map[bookierpc.Query]int, len(all))
	for i := range all {
		q := all[i].asked()
		if _, seen := index[q]; !seen {
			index[q], distinct = len(distinct), append(distinct, q)
		}
	}
	c.queues.add(callRead, ledger.MetadataGroup, func() {
		ctx, cancel := context.WithTimeout(c.ctx, c.opts.CallTimeout)
		answers, err := c.meta.Query(ctx, distinct)
		cancel()
		ended()
		for _, q := range all {
			switch i := index[q.asked()]; {
			case err != nil:
				q.answer(nil, c.orShutdown(err))
			case answers[i].Complete:
				q.answer(answers[i].Items, nil)
			default:
				c.singleQueries.add(q.asked(), q)
			}
		}
	})
}

// sendSingleQuery makes one request for equal queries.
func (c *Client) sendSingleQuery(asked bookierpc.Query, all []query, ended func()) {
	c.queues.add(callRead, ledger.MetadataGroup, func() {
		var err error
		items := make([]metadata.Item, 1)
		if asked.Prefix {
			items, err = c.ListSync(c.ctx, asked.Key)
		} else {
			items[0], err = c.GetSync(c.ctx, asked.Key)
		}
		ended()
		for _, q := range all {
			q.answer(items, err)
		}
	})
}
