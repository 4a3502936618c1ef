package bookie

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// observeState registers the metrics that are read from the bookie when they are collected. They carry its id, because the
// bookies of a standalone share their instruments.
func observeState(b *Bookie) (metric.Registration, error) {
	meter := b.opts.MeterProvider.Meter("geminga/bookie")
	var all []metric.Observable
	var errs []error
	keep := func(i metric.Int64Observable, err error) metric.Int64Observable {
		all, errs = append(all, i), append(errs, err)
		return i
	}
	gauge := func(name, unit, about string) metric.Int64Observable {
		return keep(meter.Int64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(about)))
	}
	size := gauge("geminga.bookie.disk.size", "By", "size of the file system that holds a directory")
	free := gauge("geminga.bookie.disk.free", "By", "free space of the file system that holds a directory")
	minFree := gauge("geminga.bookie.disk.min.free", "By", "free space below which the bookie takes no entries")
	reserve := gauge("geminga.bookie.disk.reserve", "By", "space held back for a full disk; 0 while it is given up")
	readOnly := gauge("geminga.bookie.read.only",
		"", "1 while the bookie takes no entries, because of its disk or an operator's order")
	leaderless := gauge("geminga.bookie.leaderless.groups", "{group}",
		"groups whose replica here knows no leader, the metadata group included")
	lag := gauge("geminga.bookie.follower.lag", "{record}",
		"log records that a follower lacks, in the groups that this bookie leads")
	silent := gauge("geminga.bookie.silent.followers", "{replica}",
		"followers that do not answer, in the groups that this bookie leads")
	missing := gauge("geminga.bookie.backfill.missing", "{record}",
		"log records whose entries are still to be fetched from other replicas")
	elections := keep(meter.Int64ObservableCounter("geminga.bookie.elections", metric.WithUnit("{election}"),
		metric.WithDescription("elections that this bookie has won, in ledger groups and the metadata group")))
	// A sum, not a gauge: it has no attribute, and the bookies of a standalone add up.
	unreadable := keep(meter.Int64ObservableUpDownCounter("geminga.bookie.unreadable.groups",
		metric.WithDescription("ledger groups with entries that cannot be read here, and that no other replica has")))
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		put := func(i metric.Int64Observable, v int64, attrs ...attribute.KeyValue) {
			o.ObserveInt64(i, v, metric.WithAttributes(append(attrs, attribute.String("bookie", b.self.BookieID))...))
		}
		for _, d := range b.Disks() {
			put(size, int64(d.Size), attribute.String("dir", d.Use))
			put(free, int64(d.Free), attribute.String("dir", d.Use))
		}
		put(minFree, int64(b.opts.MinFreeSpace))
		put(reserve, b.reserve.Size-int64(b.reserve.Missing()))
		put(readOnly, oneIf(b.readOnly.DiskFull.Load()), attribute.String("reason", "disk"))
		put(readOnly, oneIf(b.readOnly.ByOperator.Load()), attribute.String("reason", "operator"))

		var followers, records int64
		for _, f := range b.followerStates() {
			put(lag, int64(f.lag), attribute.String("group", f.group), attribute.String("follower", f.bookie))
			followers += oneIf(f.silent)
		}
		for _, g := range b.groups.All() {
			records += g.Backfiller.Missing()
		}
		put(silent, followers)
		put(missing, records)
		put(leaderless, int64(len(b.leaderless())))
		put(elections, b.metrics.Elections.Load())
		o.ObserveInt64(unreadable, int64(len(b.groups.Unreadable())))
		return nil
	}, all...)
}

func oneIf(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}
