package backup

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

func (s *Service) setUpMetrics() error {
	meter := s.env.MeterProvider.Meter("geminga/pkg/backups/backup")
	var errs []error
	gauge := func(name, unit, help string) metric.Int64Observable {
		g, err := meter.Int64ObservableGauge("geminga.backup."+name, metric.WithUnit(unit), metric.WithDescription(help))
		errs = append(errs, err)
		return g
	}
	age := gauge("age", "s", "Time since the cut of the newest backup. With a schedule and no backup, since the broker's start.")
	interval := gauge("interval", "s", "The setting backupIntervalSeconds.")
	size := gauge("size", "By", "Messages in the newest backup.")
	failing := gauge("failing", "{job}", "1 while the last attempt of a job has failed: backup, or collect.")
	errs = append(errs, s.setUpStoreMetrics(meter))
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		s.mu.Lock()
		status, synced := s.mu.status, s.mu.synced
		s.mu.Unlock()
		if !synced {
			return nil
		}
		if last := status.Last; last != nil {
			o.ObserveInt64(age, int64(time.Since(last.Time).Seconds()))
			o.ObserveInt64(size, last.Bytes)
		} else if s.Options().Interval > 0 {
			o.ObserveInt64(age, int64(time.Since(s.started).Seconds()))
		}
		o.ObserveInt64(interval, int64(s.Options().Interval.Seconds()))
		for job, failure := range map[string]string{"backup": status.LastError, "collect": status.CollectError} {
			o.ObserveInt64(failing, int64(min(len(failure), 1)), metric.WithAttributes(attribute.String("work", job)))
		}
		return nil
	}, age, interval, size, failing)
	return errors.Join(append(errs, err)...)
}

func (s *Service) setUpStoreMetrics(meter metric.Meter) error {
	forked, noForked := meter.Int64ObservableGauge("geminga.store.forked", metric.WithUnit("{fork}"), metric.WithDescription(
		"1 while a clone or a rollback keeps the cluster from deleting objects."))
	damaged, noDamaged := meter.Int64ObservableGauge("geminga.store.damaged", metric.WithUnit("{ledger}"), metric.WithDescription(
		"Ledgers with damaged or missing objects that no other copy could replace, by what needs them: topic, or only backup. "+
			"A backup with a damaged manifest counts as one."))
	repaired, noRepaired := meter.Int64ObservableCounter("geminga.store.repaired", metric.WithUnit("{ledger}"), metric.WithDescription(
		"Ledgers whose damaged or missing objects this broker has replaced."))
	age, noAge := meter.Int64ObservableGauge("geminga.store.verified.age", metric.WithUnit("s"), metric.WithDescription(
		"Time since the beginning of the last background verification that has read every object."))
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		o.ObserveInt64(forked, int64(min(len(textOf(s.env.Stores.KnownState().Fork())), 1)))
		counts := map[string]int64{"topic": 0, "backup": int64(len(s.KnownStatus().DamagedBackups))}
		for _, loss := range s.knownLosses() {
			if loss.Live {
				counts["topic"]++
			} else {
				counts["backup"]++
			}
		}
		for by, n := range counts {
			o.ObserveInt64(damaged, n, metric.WithAttributes(attribute.String("needed_by", by)))
		}
		o.ObserveInt64(repaired, s.repaired.Load())
		if verified := s.KnownStatus().Verified; !verified.IsZero() {
			o.ObserveInt64(age, int64(time.Since(verified).Seconds()))
		}
		return nil
	}, forked, damaged, repaired, age)
	return errors.Join(noForked, noDamaged, noRepaired, noAge, err)
}
