package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/broker/balancer"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/observe/health"
)

const pathBundle = pathNamespace + "/{bundle}"

// bundlesAPI serves bundles, and the lists of topics, which can be limited to a bundle (lists.go).
type bundlesAPI struct {
	on         *adapter
	owners     *forwarder
	namespaces Namespaces
	lists      TopicLists
	lookups    Lookups
	bundles    *balancer.Bundles
}

func (a *bundlesAPI) bundleRoutes() []route {
	return []route{
		{"GET", pathNamespace + "/bundles", mayLookUp, "the boundaries of the bundles", a.on.namespace(a.serveBundles)},
		{
			"GET", "/lookup/v2/topic/{domain}/{tenant}/{namespace}/{topic}/bundle", mayLookUp, "the bundle of a topic",
			a.on.topic(a.serveBundleOfTopic),
		},
		{
			"GET", pathBundle + "/topicHashPositions", tenantAdmin, "the hashes of a bundle's topics, or of the named `topics`",
			a.on.namespace(a.serveHashes),
		},
		{"PUT", pathNamespace + "/unload", superuser, "unload all bundles", a.on.namespace(a.unloadNamespace)},
		{
			"PUT", pathBundle + "/unload", superuser, "close a bundle's topics and release it, or give it to `destinationBroker`",
			a.onBundleOwner(a.unloadBundle),
		},
		{
			"PUT", pathBundle + "/split", superuser, "split a bundle by `splitAlgorithmName`; with `unload`, release the parts",
			a.onBundleOwner(a.splitBundle),
		},
	}
}

func (a *bundlesAPI) serveBundles(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	bundles, err := a.namespaces.Bundles(r.Context(), ns)
	return reply(w, bundles, err)
}

func (a *bundlesAPI) serveBundleOfTopic(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	all, err := a.namespaces.Bundles(r.Context(), name.NamespaceName())
	if err == nil {
		health.WriteText(w, http.StatusOK, all.Of(name.String()).String())
	}
	return err
}

// bundleNamed takes a range, LARGEST for the bundle with most topics, or HOT for that with most traffic, if any has some.
func (a *bundlesAPI) bundleNamed(ctx context.Context, ns naming.NamespaceName, name string) (catalog.Range, error) {
	all, err := a.namespaces.Bundles(ctx, ns)
	if err != nil {
		return catalog.Range{}, err
	}
	switch name {
	case "HOT":
		traffic, err := a.bundles.BundleTraffic(ctx, ns)
		if hot := hottest(all, traffic); err != nil || traffic[hot] > 0 {
			return hot, err
		}
	case "LARGEST":
	default:
		return all.Named(name)
	}
	names, err := a.lists.NamespaceTopics(ctx, ns)
	largest, topics := catalog.Range{High: all[1]}, map[catalog.Range]int{}
	for _, name := range names {
		r := all.Of(name)
		topics[r]++
		if topics[r] > topics[largest] {
			largest = r
		}
	}
	return largest, err
}

func hottest(all catalog.Boundaries, traffic map[catalog.Range]float64) (hot catalog.Range) {
	for i := range len(all) - 1 {
		if r := (catalog.Range{Low: all[i], High: all[i+1]}); traffic[r] > traffic[hot] {
			hot = r
		}
	}
	return hot
}

// inBundle keeps the topics of the bundle that a request names in its path or query; all, if it names none.
func (a *bundlesAPI) inBundle(ns naming.NamespaceName, r *http.Request, topics []string) ([]string, error) {
	name := cmp.Or(r.PathValue("bundle"), r.URL.Query().Get("bundle"))
	if name == "" {
		return topics, nil
	}
	bundle, err := a.bundleNamed(r.Context(), ns, name)
	return slices.DeleteFunc(topics, func(topic string) bool { return !bundle.Has(topic) }), err
}

func (a *bundlesAPI) serveHashes(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	names, err := a.lists.NamespaceTopics(r.Context(), ns)
	if err == nil {
		names, err = a.inBundle(ns, r, names)
	}
	wanted, hashes := map[string]bool{}, map[string]uint32{}
	for _, text := range r.URL.Query()["topics"] {
		if twice, bad := url.QueryUnescape(text); bad == nil && !strings.Contains(text, "/") { // as the Java client sends it
			text = twice
		}
		name, bad := naming.ParseTopicName(text)
		wanted[name.String()], err = true, cmp.Or(err, bad)
	}
	for _, text := range names {
		if name, _ := naming.ParseTopicName(text); len(wanted) == 0 || wanted[text] || wanted[name.Partitioned().String()] {
			hashes[text] = catalog.TopicHash(text)
		}
	}
	return reply(w, map[string]any{"namespace": ns.String(), "bundle": r.PathValue("bundle"), "topicHashPositions": hashes}, err)
}

// onBundleOwner makes a change to a bundle of this broker, and redirects to the owner of any other.
func (a *bundlesAPI) onBundleOwner(change func(naming.NamespaceName, catalog.Range, *http.Request) error) http.HandlerFunc {
	return a.on.namespace(func(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
		bundle, err := a.bundleNamed(r.Context(), ns, r.PathValue("bundle"))
		if err != nil {
			return err
		}
		switch at, err := a.lookups.LocateBundle(r.Context(), ns, bundle, authoritative(r)); {
		case err != nil:
			return err
		case !at.Here:
			return a.owners.redirect(w, r, at)
		}
		return replyNoContent(w, change(ns, bundle, r))
	})
}

func (a *bundlesAPI) unloadBundle(ns naming.NamespaceName, bundle catalog.Range, r *http.Request) error {
	return a.bundles.UnloadBundle(r.Context(), ns, bundle, r.URL.Query().Get("destinationBroker"))
}

// unloadNamespace takes one bundle after the other: thousands of topics that close at once overload the metadata.
func (a *bundlesAPI) unloadNamespace(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	bundles, err := a.bundles.BundlesInUse(r.Context(), ns)
	for i, bundle := range bundles {
		if err := a.unloadAtOwner(r.Context(), ns, bundle); err != nil {
			return fmt.Errorf("%d of %d bundles are unloaded, %s is not: %w", i, len(bundles), bundle, err)
		}
	}
	return replyNoContent(w, err)
}

func (a *bundlesAPI) unloadAtOwner(ctx context.Context, ns naming.NamespaceName, bundle catalog.Range) error {
	at, err := a.lookups.LocateBundle(ctx, ns, bundle, false)
	switch {
	case err != nil || !at.Owned:
		return err
	case at.Here:
		return a.bundles.UnloadBundle(ctx, ns, bundle, "")
	}
	webURL, err := a.owners.peerURL(at)
	if err != nil {
		return err
	}
	target := fmt.Sprintf("%s%s/namespaces/%s/%s/%s/unload", webURL, pathAdmin, escape(ns.Tenant), escape(ns.Local()), bundle)
	return peerCall{method: http.MethodPut}.send(ctx, a.owners.client, target)
}

// Values of splitAlgorithmName.
const (
	splitByRange     = "range_equally_divide"
	splitByTopics    = "topic_count_equally_divide"
	splitByPositions = "specified_positions_divide"
	splitByTraffic   = "flow_or_qps_equally_divide"
)

func (a *bundlesAPI) splitBundle(ns naming.NamespaceName, bundle catalog.Range, r *http.Request) (err error) {
	var at []uint32
	query := r.URL.Query()
	switch algorithm := cmp.Or(query.Get("splitAlgorithmName"), splitByRange); algorithm {
	case splitByRange:
		at = []uint32{bundle.Low + (bundle.High-bundle.Low)/2}
	case splitByTopics:
		names, err := a.lists.NamespaceTopics(r.Context(), ns)
		if at = medianHash(bundle, names); err != nil || at == nil {
			return err // as in Pulsar, a bundle with fewer than two topics stays as it is
		}
	case splitByTraffic:
		if at = a.bundles.TrafficSplit(ns, bundle); at == nil {
			return nil // no traffic to divide
		}
	case splitByPositions:
		if at, err = splitPositions(r); err != nil {
			return err
		}
	default:
		return fmt.Errorf("%w: splitAlgorithmName %.50q is none of %s, %s, %s, %s", catalog.ErrBadBundle, algorithm, splitByRange,
			splitByTopics, splitByPositions, splitByTraffic)
	}
	return a.bundles.SplitBundle(r.Context(), ns, bundle, at, query.Get("unload") == "true")
}

// medianHash returns the position that has half of a bundle's topics on each side, or nothing.
func medianHash(bundle catalog.Range, topics []string) []uint32 {
	var hashes []uint32
	for _, name := range topics {
		if bundle.Has(name) {
			hashes = append(hashes, catalog.TopicHash(name))
		}
	}
	if len(hashes) < 2 {
		return nil
	}
	slices.Sort(hashes)
	below, above := hashes[len(hashes)/2-1], hashes[len(hashes)/2]
	return []uint32{above - (above-below)/2}
}

// splitPositions reads a JSON list in the body, and splitBoundaries in the query.
func splitPositions(r *http.Request) (at []uint32, _ error) {
	err := readJSON(r, &at)
	for _, text := range r.URL.Query()["splitBoundaries"] {
		hash, bad := strconv.ParseUint(text, 0, 32)
		if bad != nil {
			return nil, fmt.Errorf("%w: splitBoundaries: %w", errBadValue, bad)
		}
		at = append(at, uint32(hash))
	}
	return at, err
}
