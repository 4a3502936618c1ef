package stats

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/observe/series"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

const metadataStoreName = "metadata-store"

// timings measure calls of the metadata or of the schema registry. Any goroutine.
type timings struct {
	limit int // of rows; further ones have no namespace
	mu    struct {
		sync.Mutex
		rows  []timing
		index map[callKind]int
	}
}

type callKind struct{ namespace, request, outcome string }

type timing struct {
	callKind
	serial uint64
	took   series.Buckets
}

func (t *timings) add(k callKind, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.index == nil {
		t.mu.index = map[callKind]int{}
	}
	if _, ok := t.mu.index[k]; !ok && len(t.mu.rows) >= t.limit {
		k.namespace = ""
	}
	i, ok := t.mu.index[k]
	if !ok {
		i = len(t.mu.rows)
		t.mu.index[k], t.mu.rows = i, append(t.mu.rows, timing{callKind: k, serial: uint64(i)})
	}
	t.mu.rows[i].took.AddLatency(time.Since(began), 1)
}

func (t *timings) rows(*snapshot) []timing {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.mu.rows)
}

func (t timing) id() series.ID { return series.ID{Serial: t.serial} }

// CallMeter measures the calls of the metadata and of the schema registry.
type CallMeter struct {
	metadataBytes                            atomic.Int64
	metadataCalls, schemaCalls, schemaChecks timings
}

// NewCallMeter returns one that tells at most maxSeries namespaces apart.
func NewCallMeter(maxSeries int) *CallMeter {
	m := &CallMeter{}
	m.schemaCalls.limit, m.schemaChecks.limit = maxSeries, maxSeries
	return m
}

// Measure returns a store whose calls are measured.
func (m *CallMeter) Measure(store metastore.Async) metastore.Async {
	return measuredStore{store, m}
}

// measuredStore counts what the broker asks of the metadata.
type measuredStore struct {
	store   metastore.Async
	metrics *CallMeter
}

func (s measuredStore) Get(key string, done func(metadata.Item, error)) {
	s.store.Get(key, timed(s.metrics, "get", done))
}

func (s measuredStore) List(prefix string, done func([]metadata.Item, error)) {
	s.store.List(prefix, timed(s.metrics, "get", done))
}

func (s measuredStore) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	request := "del"
	for _, op := range txn.Ops {
		if len(op.Value) > 0 {
			request = "put"
			s.metrics.metadataBytes.Add(int64(len(op.Value)))
		}
	}
	s.store.Commit(txn, timed(s.metrics, request, done))
}

func timed[T any](m *CallMeter, request string, done func(T, error)) func(T, error) {
	began := time.Now()
	return func(v T, err error) {
		k := callKind{request: request, outcome: "success"}
		if err != nil {
			k.outcome = "fail"
		}
		m.metadataCalls.add(k, began)
		done(v, err)
	}
}

// SchemaCall is the registry's schema.Observer.
func (m *CallMeter) SchemaCall(id schema.ID, request schema.Request, began time.Time, err error) {
	namespace := id.Tenant + "/" + id.Namespace
	namespace = namespace[:min(len(namespace), series.MaxLabel)]
	switch {
	case errors.Is(err, schema.ErrIncompatible):
		m.schemaChecks.add(callKind{namespace: namespace, outcome: "incompatible"}, began)
	case err == nil && (request == schema.RequestCheck || request == schema.RequestPut):
		m.schemaChecks.add(callKind{namespace: namespace, outcome: "compatible"}, began)
	}
	switch {
	case request == schema.RequestCheck:
	case err == nil || errors.Is(err, schema.ErrNotFound):
		m.schemaCalls.add(callKind{namespace, string(request), "success"}, began)
	default:
		m.schemaCalls.add(callKind{namespace, string(request), "failure"}, began)
	}
}

func (tb *tableBuilder) schemaTables() []table {
	namespace := textLabel("pulsar.namespace", func(t *timing) string { return t.namespace })
	outcome := func(t *timing) string { return t.outcome }
	return []table{
		newTable(tb, tb.metrics.schemaCalls.rows, labelling[timing]{always: []label[timing]{
			namespace, textLabel("pulsar.schema_registry.request", func(t *timing) string { return t.request }),
			textLabel("pulsar.schema_registry.response", outcome),
		}}, series.Latencies("pulsar.broker.request.schema_registry.duration",
			"Time of a get, list, put or delete in the schema registry.", func(t *timing) *series.Buckets { return &t.took })),
		newTable(tb, tb.metrics.schemaChecks.rows, labelling[timing]{always: []label[timing]{
			namespace, textLabel("pulsar.schema_registry.compatibility_check.response", outcome),
		}}, series.Counter("pulsar.broker.operation.schema_registry.compatibility_check.count", "{operation}",
			"Schemas of clients and administrators found compatible or incompatible.", func(t *timing) int64 { return t.took.Count() })),
	}
}

func (tb *tableBuilder) classicMetadataTable() table {
	c := series.Latencies("pulsar_metadata_store_ops_latency_ms", "Time of a get, put or del in the metadata.",
		func(t *timing) *series.Buckets {
			return &series.Buckets{Counts: t.took.Counts, Sum: 1000 * t.took.Sum}
		}).To(series.OnlyPrometheus)
	c.Unit, c.Bounds = "ms", latencyMillis()
	return newTable(tb, tb.metrics.metadataCalls.rows, labelling[timing]{always: []label[timing]{
		fixedLabel[timing]("cluster", tb.opts.ClusterName), fixedLabel[timing]("name", metadataStoreName),
		textLabel("type", func(t *timing) string { return t.request }),
		textLabel("status", func(t *timing) string { return t.outcome }),
	}}, c)
}
