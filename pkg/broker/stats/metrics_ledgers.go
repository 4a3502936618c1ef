package stats

import "geminga/pkg/observe/series"

const ledgerStatus = "pulsar.managed_ledger.operation.status"

// ledgerTables are the metrics of managed ledgers and cursors, by Pulsar's names for OpenTelemetry. See totalColumns for those
// that go by OTLP only.
func (tb *tableBuilder) ledgerTables() (tables []table) {
	if !tb.opts.Metrics.NoLedgers {
		tables = append(tables,
			newTable(tb, (*snapshot).ledgerRows, ledgerLabelling[topicRow](tb), ledgerColumns()...),
			newTable(tb, (*snapshot).ledgerRows, namespaceLabelling[topicRow](), ledgerHistograms()...))
	}
	if tb.opts.Metrics.Cursors {
		name := textLabel("pulsar.managed_ledger.cursor.name", func(r *subscriptionRow) string { return r.name })
		tables = append(tables,
			newTable(tb, (*snapshot).cursorRows, ledgerLabelling[subscriptionRow](tb).with(name), cursorColumns()...))
	}
	return tables
}

func ledgerColumns() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		series.UpDown("pulsar.broker.managed_ledger.message.outgoing.count", "{operation}", "Entries written.",
			func(r *topicRow) int64 { return r.Activity.Added.Count }).By(series.Growth).With(ledgerStatus, "success"),
		series.Also("failure", func(r *topicRow) int64 { return r.Activity.AddsFailed }),
		series.Counter("pulsar.broker.managed_ledger.message.outgoing.logical.size", "By", "Bytes written, without replicas.",
			func(r *topicRow) int64 { return r.Activity.Added.Bytes }).To(series.OnlyOTLP),
		series.Counter("pulsar.broker.managed_ledger.message.outgoing.replicated.size", "By", "Bytes written, with replicas.",
			func(r *topicRow) int64 { return r.Activity.ReplicatedBytes }),
		series.UpDown("pulsar.broker.managed_ledger.backlog.count", "{message}", "Entries in the backlogs of all subscriptions.",
			func(r *topicRow) int64 { return r.MsgBacklog }),
		series.UpDown("pulsar.broker.managed_ledger.message.incoming.count", "{operation}", "Reads.",
			func(r *topicRow) int64 { return r.Activity.Reads.Count }).By(series.Growth).With(ledgerStatus, "success"),
		series.Also("failure", func(r *topicRow) int64 { return r.Activity.ReadsFailed }),
		series.Counter("pulsar.broker.managed_ledger.message.incoming.size", "By", "Bytes read.",
			func(r *topicRow) int64 { return r.Activity.Read.Bytes }).To(series.OnlyOTLP),
		series.UpDown("pulsar.broker.managed_ledger.message.incoming.cache.miss.count", "{operation}",
			"Reads that went to the bookies.",
			func(r *topicRow) int64 { return r.Activity.Misses.Count }).By(series.Growth),
		series.Counter("pulsar.broker.managed_ledger.mark_delete.count", "{operation}", "Moves of mark-delete positions.",
			func(r *topicRow) int64 { return r.Activity.MarkDeletes.Count }).To(series.OnlyOTLP),
	}
}

func ledgerHistograms() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		series.Latencies("pulsar.broker.managed_ledger.message.outgoing.latency",
			"Time to store an entry, waiting for a ledger included.",
			func(r *topicRow) *series.Buckets { return &r.Activity.AddLatency.Total }),
		series.Latencies("pulsar.broker.managed_ledger.message.outgoing.ledger.latency",
			"Time that the bookies take to store an entry.",
			func(r *topicRow) *series.Buckets { return &r.Activity.LedgerLatency.Total }),
		series.Sizes("pulsar.broker.managed_ledger.entry.size", "Size of entries written.",
			func(r *topicRow) *series.Buckets { return &r.Activity.EntrySize.Total }),
	}
}

func cursorColumns() []series.Column[subscriptionRow] {
	const status = "pulsar.managed_ledger.cursor.operation.status"
	return []series.Column[subscriptionRow]{
		series.Counter("pulsar.broker.managed_ledger.persist.operation.count", "{operation}", "States written to the cursor's ledger.",
			func(r *subscriptionRow) int64 { return r.Cursor.Persists }).To(series.OnlyOTLP).With(status, "success"),
		series.Also("failure", func(r *subscriptionRow) int64 { return r.Cursor.PersistsFailed }),
		series.Counter("pulsar.broker.managed_ledger.persist.mds.operation.count", "{operation}",
			"Writes of the cursor to the metadata.",
			func(r *subscriptionRow) int64 { return r.Cursor.Puts }).With(status, "success"),
		series.Also("failure", func(r *subscriptionRow) int64 { return r.Cursor.PutsFailed }),
		series.UpDown("pulsar.broker.managed_ledger.message_range.count", "{range}",
			"Acknowledged ranges behind the mark-delete position.",
			func(r *subscriptionRow) int { return r.Cursor.Ranges }),
		series.Counter("pulsar.broker.managed_ledger.cursor.outgoing.size", "{By}",
			"Bytes written to the cursor's ledger, with replicas.",
			func(r *subscriptionRow) int64 { return r.Cursor.ReplicatedBytes }),
		series.Counter("pulsar.broker.managed_ledger.cursor.outgoing.logical.size", "{By}",
			"Bytes written to the cursor's ledger, without replicas.",
			func(r *subscriptionRow) int64 { return r.Cursor.WrittenBytes }),
		series.Counter("pulsar.broker.managed_ledger.cursor.incoming.size", "{By}", "Bytes read to recover the cursor.",
			func(r *subscriptionRow) int64 { return r.Cursor.ReadBytes }),
	}
}
