package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"geminga/pkg/metadata"
)

// Errors about a broker that an administrator names.
var (
	ErrNoBroker       = errors.New("no live broker has this name")
	ErrBadDestination = errors.New("the bundle cannot be moved there")
)

// Name is what the admin API calls a broker: host and port of its web service, as in Pulsar.
func (m Member) Name() string {
	_, address, _ := strings.Cut(m.Web().Any(), "://")
	return cmp.Or(address, m.ID)
}

// Version is that of this broker.
func (d Directory) Version() string { return d.server.opts.Version }

// Brokers returns the names of the live brokers, sorted.
func (d Directory) Brokers() (names []string) {
	for _, m := range d.server.owners.live() {
		names = append(names, m.Name())
	}
	return sortedSet(names)
}

// Leader returns the broker that does the work of which the cluster needs only one: it deletes what topics have left.
func (d Directory) Leader() Member {
	return candidate(metadata.LeftoversPrefix, d.server.owners.live())
}

func (d Directory) brokerNamed(name string) (Member, error) {
	for _, m := range d.server.owners.live() {
		if name == m.Name() || name != "" && (name == m.WebURL || name == m.WebURLTLS) {
			return m, nil
		}
	}
	return Member{}, fmt.Errorf("%w: %.100q is not among %q", ErrNoBroker, name, d.Brokers())
}

// BundlesOfBroker returns tenant/namespace/range of the bundles that a live broker owns.
func (d Directory) BundlesOfBroker(ctx context.Context, name string) (bundles []string, _ error) {
	m, err := d.brokerNamed(name)
	if err != nil {
		return nil, err
	}
	items, err := d.items(ctx, metadata.OwnersPrefix)
	for _, item := range items {
		if info, _ := decodeOwner(item); info.Broker == m.ID && (m.Incarnation == "" || m.Incarnation == info.Incarnation) {
			bundle, _ := url.PathUnescape(item.Key[len(metadata.OwnersPrefix):]) // metadata.Escape has made it
			bundles = append(bundles, bundle)
		}
	}
	return bundles, err
}

// Bookie is a bookie as it has registered itself.
type Bookie = metadata.BookieInfo

// Bookies returns the registered bookies, running or not, but for those that were given up as lost.
func (d Directory) Bookies(ctx context.Context) ([]Bookie, error) {
	items, err := d.items(ctx, metadata.BookiesPrefix)
	bookies := make([]Bookie, len(items))
	for i, item := range items {
		err = cmp.Or(err, json.Unmarshal(item.Value, &bookies[i]))
	}
	return slices.DeleteFunc(bookies, func(b Bookie) bool { return b.Address == "" }), err
}
