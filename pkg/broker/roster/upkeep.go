package roster

import (
	"context"
	"time"

	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

const (
	upkeepEvery = 2 * time.Second
	// leftFor is how long a broker that has left in order is shown.
	leftFor = 24 * time.Hour
	// disputeFor is longer than gossip takes to spread a restart. It also spaces the writes of brokers that miss each other.
	disputeFor = 30 * time.Second
)

// upkeep is the state of Run. A write that fails is tried again in the next round.
type upkeep struct {
	*Roster
	registeredAt time.Time
	outdated     map[record]time.Time // since when another run of its broker is alive
}

// Run registers this broker, and keeps all records current until ctx ends. It writes nothing while no broker comes or goes.
func (r *Roster) Run(ctx context.Context) {
	r.records.Follow(ctx, r.env.Metadata)
	u := upkeep{Roster: r}
	for pause := 50 * time.Millisecond; jobs.Pause(ctx, pause) == nil; {
		records, synced := r.records.all()
		if !synced {
			continue
		}
		pause = upkeepEvery
		own := keyOf(r.own().ID)
		u.register(ctx, records[own])
		delete(records, own)
		if r.env.Settled() {
			u.review(ctx, records)
		}
	}
}

func (u *upkeep) register(ctx context.Context, stored record) {
	own := u.own()
	own.version = stored.version
	if own != stored && time.Since(u.registeredAt) > disputeFor && u.put(ctx, own) == nil {
		u.registeredAt = time.Now()
	}
}

func (u *upkeep) put(ctx context.Context, rec record) error {
	return u.env.Metadata.Put(ctx, keyOf(rec.ID), rec.version, rec, metastore.ErrConflict)
}

func (u *upkeep) review(ctx context.Context, others map[string]record) {
	live, outdated := u.env.Live(), map[record]time.Time{}
	for _, rec := range others {
		switch m, alive := rec.among(live); {
		case alive && m.Incarnation == rec.Incarnation:
		case alive:
			// It runs under another id, or with an older build, whose orderly stop would look like a death.
			since, known := u.outdated[rec]
			if !known {
				since = time.Now()
			}
			outdated[rec] = since
			if time.Since(since) > disputeFor {
				_ = u.remove(ctx, rec)
			}
		case rec.LeftAt != 0:
			if time.Since(time.UnixMilli(rec.LeftAt)) > leftFor {
				_ = u.remove(ctx, rec)
			}
		case rec.MissedAt == 0:
			rec.MissedAt = time.Now().UnixMilli()
			if u.put(ctx, rec) == nil {
				u.env.Logger.Warn("a broker is missing: start it again, or run geminga cluster forget", "broker", rec.Name)
			}
		}
	}
	u.outdated = outdated
}
