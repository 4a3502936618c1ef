package bookierpc

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// Query asks for one key, or for all keys that start with it.
type Query struct {
	Key    string
	Prefix bool
}

// Answer has the items that a Query has found. Unless it is complete nothing is known, and the caller must use Get or List.
type Answer struct {
	Items    []metadata.Item
	Complete bool
}

// Query makes one or more reads in one request, and returns an answer for each.
func (c Metadata) Query(ctx context.Context, queries []Query) ([]Answer, error) {
	answers := make([]Answer, len(queries))
	req, first := &bookiepb.GetRequest{Key: queries[0].Key}, 1 // older builds answer only this key
	if queries[0].Prefix {
		first = 0
	}
	for _, q := range queries[first:] {
		req.Others = append(req.Others, &bookiepb.Query{Key: q.Key, Prefix: q.Prefix})
	}
	var resp *bookiepb.GetResponse
	err := c.askLeader(ctx, true,
		func(ctx context.Context, m bookiepb.MetadataClient, o grpc.CallOption) (_ *bookiepb.Result, err error) {
			resp, err = m.Get(ctx, req, o)
			return resp.GetResult(), err
		})
	if n := len(resp.GetOthers()); err == nil && n != 0 && n != len(req.Others) {
		err = fmt.Errorf("%w: %d answers to %d queries", ErrProtocol, n, len(req.Others))
	}
	if err != nil {
		return nil, fmt.Errorf("read metadata: %w", err)
	}
	answers[0].Complete = first == 1
	if answers[0].Complete && resp.GetItem().GetVersion() != 0 {
		answers[0].Items = []metadata.Item{item(resp.GetItem())}
	}
	for i, got := range resp.GetOthers() {
		a := &answers[first+i]
		a.Items, a.Complete = make([]metadata.Item, len(got.GetItems())), !got.GetTooLarge()
		for j, it := range got.GetItems() {
			a.Items[j] = item(it)
		}
	}
	return answers, nil
}
