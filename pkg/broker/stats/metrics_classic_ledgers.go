package stats

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/observe/series"
)

func (tb *tableBuilder) classicLedgerTables() (tables []table) {
	if !tb.opts.Metrics.NoLedgers {
		tables = append(tables, tb.classicLedgerTable())
	}
	if tb.opts.Metrics.Cursors {
		n := classicSums[subscriptionRow](tb, "namespace", (*meteredTopic).ledgerNamespace).with(
			topicLabel[subscriptionRow]("ledger_name", (*meteredTopic).ledgerName), textLabel("cursor_name",
				func(r *subscriptionRow) string { return r.name }))
		n.limit = tb.opts.Metrics.topicLimit()
		tables = append(tables, newTable(tb, (*snapshot).cursorRows, n, classicCursorColumns()...))
	}
	return tables
}

// ledgerNamespace is the namespace as Pulsar writes it in its pulsar_ml metrics.
func (lt *meteredTopic) ledgerNamespace() string { return lt.namespaceText() + "/persistent" }

func (tb *tableBuilder) classicLedgerTable() table {
	columns := []series.Column[topicRow]{
		classicGauge("pulsar_ml_AddEntryMessagesRate", "Entries written per second.",
			func(r *topicRow) float64 { return r.Activity.Added.Rate }),
		classicGauge("pulsar_ml_AddEntryBytesRate", "Bytes written per second.",
			func(r *topicRow) float64 { return r.Activity.Added.Throughput }),
		classicGauge("pulsar_ml_AddEntryWithReplicasBytesRate", "Bytes written per second, with replicas.",
			func(r *topicRow) float64 { return r.Activity.Added.Throughput * float64(r.Activity.Replicas) }),
		classicGauge("pulsar_ml_AddEntrySucceed", "Entries written in the last minute.",
			func(r *topicRow) int64 { return r.Activity.EntrySize.Recent.Count() }),
		classicGauge("pulsar_ml_ReadEntriesRate", "Entries read per second.", func(r *topicRow) float64 {
			return r.Activity.Read.Rate
		}),
		classicGauge("pulsar_ml_ReadEntriesBytesRate", "Bytes read per second.",
			func(r *topicRow) float64 { return r.Activity.Read.Throughput }),
		classicGauge("pulsar_ml_ReadEntriesOpsCacheMissesRate", "Reads per second that went to the bookies.",
			func(r *topicRow) float64 { return r.Activity.Misses.Rate }),
		classicGauge("pulsar_ml_MarkDeleteRate", "Moves of mark-delete positions per second.",
			func(r *topicRow) float64 { return r.Activity.MarkDeletes.Rate }),
		classicGauge("pulsar_ml_NumberOfMessagesInBacklog", "Entries in all backlogs.",
			func(r *topicRow) int64 { return r.MsgBacklog }),
		classicGauge("pulsar_ml_StoredMessagesSize", "Bytes stored, with replicas.", func(r *topicRow) int64 {
			return r.replicatedSize()
		}),
	}
	for _, h := range classicHistograms() {
		columns = append(columns, h.rates()...)
	}
	return newTable(tb, (*snapshot).ledgerRows, classicSums[topicRow](tb, "namespace", (*meteredTopic).ledgerNamespace), columns...)
}

func classicCursorColumns() []series.Column[subscriptionRow] {
	return []series.Column[subscriptionRow]{
		classicGauge("pulsar_ml_cursor_nonContiguousDeletedMessagesRange", "Acknowledged ranges behind the mark-delete position.",
			func(r *subscriptionRow) int { return r.Cursor.Ranges }),
		classicGauge("pulsar_ml_cursor_persistLedgerSucceed", "States written to the cursor's ledger.",
			func(r *subscriptionRow) int64 { return r.Cursor.Persists }).By(series.Growth),
		classicGauge("pulsar_ml_cursor_persistLedgerErrors", "States that could not be written.",
			func(r *subscriptionRow) int64 { return r.Cursor.PersistsFailed }).By(series.Growth),
		classicGauge("pulsar_ml_cursor_persistZookeeperSucceed", "Writes of the cursor to the metadata.",
			func(r *subscriptionRow) int64 { return r.Cursor.Puts }).By(series.Growth),
		classicGauge("pulsar_ml_cursor_persistZookeeperErrors", "Failed writes of the cursor to the metadata.",
			func(r *subscriptionRow) int64 { return r.Cursor.PutsFailed }).By(series.Growth),
		classicGauge("pulsar_ml_cursor_writeLedgerSize", "Bytes written to the cursor's ledger, with replicas.",
			func(r *subscriptionRow) int64 { return r.Cursor.ReplicatedBytes }).By(series.Growth),
		classicGauge("pulsar_ml_cursor_writeLedgerLogicalSize", "Bytes written to the cursor's ledger, without replicas.",
			func(r *subscriptionRow) int64 { return r.Cursor.WrittenBytes }).By(series.Growth),
		classicGauge("pulsar_ml_cursor_readLedgerSize", "Bytes read to recover the cursor.",
			func(r *subscriptionRow) int64 { return r.Cursor.ReadBytes }).By(series.Growth),
	}
}

// classicHistogram is served as one gauge for each bucket, which counts the last minute and does not include the buckets below.
type classicHistogram struct {
	ofTopic, ofNamespace string // names
	what, unit           string
	scale                float64 // from the unit of the sum to unit
	bounds               []float64
	suffixes             []string
	read                 func(*topicRow) *series.Buckets
}

func classicHistograms() []classicHistogram {
	latencies := strings.Fields("le_0_5 le_1 le_5 le_10 le_20 le_50 le_100 le_200 le_1000 overflow")
	sizes := strings.Fields("le_128 le_512 le_1_kb le_2_kb le_4_kb le_16_kb le_100_kb le_1_mb le_overflow")
	return []classicHistogram{{
		"pulsar_storage_write_latency_", "pulsar_ml_AddEntryLatencyBuckets", "time to store", "ms", 1000, latencyMillis(), latencies,
		func(r *topicRow) *series.Buckets { return &r.Activity.AddLatency.Recent },
	}, {
		"pulsar_storage_ledger_write_latency_", "pulsar_ml_LedgerAddEntryLatencyBuckets", "time at the bookies", "ms", 1000,
		latencyMillis(), latencies,
		func(r *topicRow) *series.Buckets { return &r.Activity.LedgerLatency.Recent },
	}, {
		"pulsar_entry_size_", "pulsar_ml_EntrySizeBuckets", "size", "bytes", 1, series.SizeBounds(), sizes,
		func(r *topicRow) *series.Buckets { return &r.Activity.EntrySize.Recent },
	}}
}

func latencyMillis() []float64 {
	bounds := series.LatencyBounds()
	for i := range bounds {
		bounds[i] *= 1000
	}
	return bounds
}

func classicBucketColumns() (columns []series.Column[topicRow]) {
	for _, h := range classicHistograms() {
		for i, suffix := range h.suffixes {
			columns = append(columns, classicGauge(h.ofTopic+suffix, "Entries of the last minute with a "+h.span(i),
				func(r *topicRow) int64 { return h.read(r).Counts[i] }))
		}
		columns = append(columns,
			classicGauge(h.ofTopic+"count", "Entries of the last minute.", func(r *topicRow) int64 { return h.read(r).Count() }),
			classicGauge(h.ofTopic+"sum", fmt.Sprintf("Total %s of the entries of the last minute, in %s.", h.what, h.unit),
				func(r *topicRow) float64 { return h.read(r).Sum * h.scale }))
	}
	return columns
}

func (h classicHistogram) lower(i int) float64 { return slices.Concat([]float64{0}, h.bounds)[i] }

func (h classicHistogram) span(i int) string {
	text := h.what + " over " + strconv.FormatFloat(h.lower(i), 'f', -1, 64)
	if i < len(h.bounds) {
		text += " and up to " + strconv.FormatFloat(h.bounds[i], 'f', -1, 64)
	}
	return text + " " + h.unit + "."
}

func (h classicHistogram) rates() (columns []series.Column[topicRow]) {
	rate := func(i int) func(*topicRow) float64 {
		return func(r *topicRow) float64 { return float64(h.read(r).Counts[i]) / series.Period.Seconds() }
	}
	for i, bound := range h.bounds {
		c := classicGauge(h.ofNamespace, fmt.Sprintf("Entries per second, by %s in %s.", h.what, h.unit), rate(i))
		columns = append(columns, c.With("quantile", fmt.Sprintf("%.1f_%.1f", h.lower(i), bound)))
	}
	return append(columns,
		classicGauge(h.ofNamespace+"_OVERFLOW", "Entries per second with a "+h.span(len(h.bounds)), rate(len(h.bounds))))
}
