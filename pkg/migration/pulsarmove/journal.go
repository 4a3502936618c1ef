package pulsarmove

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
)

// JournalNamespace has the journal in its properties. It is in a tenant that only superusers administer, because its records say
// which requests a superuser sends later.
const JournalNamespace = "pulsar/migration"

const journalVersion = 1

func journalScope() adminclient.Scope {
	name, _ := naming.ParseNamespaceName(JournalNamespace) // it is valid
	return adminclient.Scope{Namespace: name}
}

// recordKind is what a record stands for.
type recordKind string

const (
	kindState   recordKind = "state"   // how far a namespace has got
	kindPolicy  recordKind = "policy"  // a policy is overridden until the move ends
	kindReader  recordKind = "reader"  // a policy is overridden while its topic is compared
	kindHeld    recordKind = "held"    // those of a namespace on Geminga are off; Value has the ones that it had set, by their paths
	kindList    recordKind = "list"    // the other cluster is added to a list of a namespace or a topic
	kindTenant  recordKind = "tenant"  // the same of a tenant
	kindCluster recordKind = "cluster" // the other cluster is registered
	kindSetting recordKind = "setting" // a dynamic setting is changed
)

// state is how far a namespace has got.
type state string

const (
	notCopied state = ""
	copying   state = "copying"
	linked    state = "linked"
	closing   state = "closing" // everything has arrived and is compared, and the link is being taken down
	finished  state = "finished"
	cancelled state = "cancelled"
)

func (s state) underWay() bool { return s == copying || s == linked || s == closing }

// record is written before the change that it describes, and removed after that is undone.
type record struct {
	Version int        `json:"version"`
	Source  string     `json:"source"` // Pulsar's cluster name
	Kind    recordKind `json:"kind"`
	On      side       `json:"on,omitempty"`    // the cluster that is changed
	Owner   string     `json:"owner,omitempty"` // the namespace or the tenant that needs the change; empty: all
	Place   place      `json:"place,omitzero"`
	Value   string     `json:"value,omitempty"`  // the state, or what was there before; empty: nothing
	Digest  string     `json:"digest,omitempty"` // of the ends of Pulsar's topics, when everything had arrived
}

func (r record) key() string {
	sum := sha256.Sum256([]byte(strings.Join([]string{r.Source, string(r.Kind), string(r.On), r.Owner, r.Place.Path}, "\n")))
	return fmt.Sprintf("%x", sum[:10])
}

// journal is safe for concurrent use.
type journal struct {
	store  *cluster
	source string

	mu      sync.Mutex
	records map[string]record
}

func (l *journal) load(ctx context.Context) error {
	properties, err := l.store.properties(ctx, journalScope())
	if err != nil {
		return err
	}
	records := map[string]record{}
	for key, text := range properties {
		var r record
		if err := json.Unmarshal([]byte(text), &r); err != nil || r.Version != journalVersion {
			return fmt.Errorf("the property %.100q of the namespace %s is no record that this version of geminga knows",
				key, JournalNamespace)
		}
		if r.Source == l.source {
			records[key] = r
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records = records
	return nil
}

func (l *journal) create(ctx context.Context) error {
	tenant, _, _ := strings.Cut(JournalNamespace, "/")
	err := l.store.CreateTenant(ctx, tenant, adminclient.Tenant{AdminRoles: []string{}, AllowedClusters: []string{l.store.name}})
	if err := unless(http.StatusConflict, err); err != nil {
		return l.store.failed("tenant "+tenant, err)
	}
	return l.store.failed(JournalNamespace, unless(http.StatusConflict, l.store.CreateNamespace(ctx, journalScope().Namespace, 0)))
}

// find returns the record of the same change.
func (l *journal) find(like record) (record, bool) {
	like.Source = l.source
	l.mu.Lock()
	defer l.mu.Unlock()
	r, ok := l.records[like.key()]
	return r, ok
}

func (l *journal) put(ctx context.Context, r record) error {
	r.Version, r.Source = journalVersion, l.source
	if stored, _ := l.find(r); stored == r {
		return nil
	}
	text, _ := json.Marshal(r) // of texts
	l.mu.Lock()                // all records are one value in the metadata, so writes at the same time would only conflict
	defer l.mu.Unlock()
	err := l.store.addProperties(ctx, journalScope(), map[string]string{r.key(): string(text)})
	if err == nil {
		l.records[r.key()] = r
	}
	return err
}

// note writes a record unless an earlier run has, which has seen what was there first.
func (l *journal) note(ctx context.Context, r record) error {
	if _, ok := l.find(r); ok {
		return nil
	}
	return l.put(ctx, r)
}

func (l *journal) remove(ctx context.Context, r record) error {
	r.Source = l.source
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.store.deleteProperty(ctx, journalScope().Namespace, r.key())
	if err == nil {
		delete(l.records, r.key())
	}
	return err
}

// list returns the records of a kind with the longest paths first: those of topics before that of their namespace.
func (l *journal) list(kind recordKind, wanted func(record) bool) []record {
	l.mu.Lock()
	all := slices.Collect(maps.Values(l.records))
	l.mu.Unlock()
	all = slices.DeleteFunc(all, func(r record) bool { return r.Kind != kind || !wanted(r) })
	slices.SortFunc(all, func(a, b record) int {
		if longer := strings.Count(b.Place.Path, "/") - strings.Count(a.Place.Path, "/"); longer != 0 {
			return longer
		}
		return strings.Compare(b.Place.Path, a.Place.Path) // replication before allowedClusters, which must cover it
	})
	return all
}

func (l *journal) state(namespace string) state {
	r, _ := l.find(record{Kind: kindState, Owner: namespace})
	return state(r.Value)
}

func (l *journal) setState(ctx context.Context, namespace string, s state) error {
	return l.put(ctx, record{Kind: kindState, Owner: namespace, Value: string(s)})
}
