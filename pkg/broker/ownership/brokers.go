package ownership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Errors about a broker that an administrator names.
var (
	ErrNoBroker       = errors.New("no live broker has this name")
	ErrBadDestination = errors.New("the bundle cannot be moved there")
)

// Brokers describes the brokers and bookies of this cluster.
type Brokers struct {
	meta *metastore.Store
	opts *Options
	live func() []Member
}

// ClusterName is that of this cluster.
func (br *Brokers) ClusterName() string { return br.opts.ClusterName }

// Version is that of this broker.
func (br *Brokers) Version() string { return br.opts.Version }

// Live returns the live brokers, this one first.
func (br *Brokers) Live() []Member { return br.live() }

// ListBrokers returns the names of the live brokers, sorted.
func (br *Brokers) ListBrokers() (names []string) {
	for _, m := range br.live() {
		names = append(names, m.Name())
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// Leader returns the broker that deletes the leftover ledgers of deleted topics.
func (br *Brokers) Leader() Member {
	return Candidate(metadata.LeftoversPrefix, br.live())
}

// BrokerNamed finds a live broker by its name or the URL of its admin API.
func (br *Brokers) BrokerNamed(name string) (Member, error) {
	for _, m := range br.live() {
		if name == m.Name() || name != "" && (name == m.WebURL || name == m.WebURLTLS) {
			return m, nil
		}
	}
	return Member{}, fmt.Errorf("%w: %.100q is not among %q", ErrNoBroker, name, br.ListBrokers())
}

// BundlesOfBroker returns tenant/namespace/range of the bundles that a live broker owns.
func (br *Brokers) BundlesOfBroker(ctx context.Context, name string) (bundles []string, _ error) {
	m, err := br.BrokerNamed(name)
	if err != nil {
		return nil, err
	}
	items, err := br.meta.List(ctx, metadata.OwnersPrefix)
	for _, item := range items {
		if info, _ := catalog.DecodeOwner(item); info.Broker == m.ID && (m.Incarnation == "" || m.Incarnation == info.Incarnation) {
			bundle, _ := url.PathUnescape(item.Key[len(metadata.OwnersPrefix):]) // metadata.Escape has made it
			bundles = append(bundles, bundle)
		}
	}
	return bundles, err
}

// NonPersistentTopics asks the other brokers for those that they have open. One that does not answer is taken for dead, and
// its topics with it.
func (br *Brokers) NonPersistentTopics(ctx context.Context, ns naming.NamespaceName) []string {
	o, others := br.opts, br.live()[1:]
	if o.TopicsAt == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, o.CallTimeout)
	defer cancel()
	lists := make([][]string, len(others))
	var all sync.WaitGroup
	for i, m := range others {
		all.Go(func() {
			var err error
			lists[i], err = o.TopicsAt(ctx, m.Web().For(o.PeerTLS), ns)
			if err != nil {
				o.Logger.Warn("non-persistent topics of a broker are not listed", "broker", m.ID, "reason", err)
			}
		})
	}
	all.Wait()
	return slices.Concat(lists...)
}

// Bookie is a bookie as it has registered itself.
type Bookie = metadata.BookieInfo

// Bookies returns the registered bookies, running or not, but for those that were given up as lost.
func (br *Brokers) Bookies(ctx context.Context) ([]Bookie, error) {
	items, err := br.meta.List(ctx, metadata.BookiesPrefix)
	bookies := make([]Bookie, len(items))
	for i, item := range items {
		err = cmp.Or(err, json.Unmarshal(item.Value, &bookies[i]))
	}
	return slices.DeleteFunc(bookies, func(b Bookie) bool { return b.Address == "" }), err
}
