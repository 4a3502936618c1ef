package offload

import (
	"cmp"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/policy"
)

// Never turns a threshold or a limit off.
const Never = -1

// Rules say what happens to the closed ledgers of a topic. With the zero value nothing does.
type Rules struct {
	// Store is the name of the store. If the topic's policy names one that the brokers lack, it is empty and Problem says so.
	Store   string `json:"store,omitempty"`
	Problem string `json:"problem,omitempty"`
	// A ledger is uploaded when it does not fit into the topic's newest AfterBytes, or has been closed for AfterAge.
	AfterBytes int64         `json:"afterBytes,omitempty"`
	AfterAge   time.Duration `json:"afterAge,omitempty"`
	// The bookies' copy goes Lag after the upload, or LocalAge after the ledger was closed, or when newer ledgers have LocalBytes.
	Lag        time.Duration `json:"lag,omitempty"`
	LocalAge   time.Duration `json:"localAge,omitempty"`
	LocalBytes int64         `json:"localBytes,omitempty"`
}

// Defaults are the broker's settings, and its stores.
type Defaults struct {
	AfterBytes    int64
	AfterAge, Lag time.Duration
	// Choose returns the name of the store that a policy means. With two empty texts that is the default one.
	Choose func(bucket, endpoint string) (string, error)
}

// RulesOf returns the rules of a topic with the policies that are in force for it.
func RulesOf(p *policy.Policies, d Defaults) Rules {
	o := p.Offload
	r := Rules{AfterBytes: d.AfterBytes, AfterAge: d.AfterAge, Lag: d.Lag, LocalAge: Never, LocalBytes: Never}
	if bytes := cmp.Or(o.Number(policy.OffloadThresholdBytes), p.OffloadThreshold); bytes != nil {
		r.AfterBytes = max(Never, *bytes)
	}
	if seconds := cmp.Or(o.Number(policy.OffloadThresholdSeconds), p.OffloadThresholdSeconds); seconds != nil {
		r.AfterAge = Duration(*seconds, time.Second)
	}
	if millis := cmp.Or(o.Number(policy.OffloadDeletionLag), p.OffloadDeletionLag); millis != nil {
		r.Lag = Duration(*millis, time.Millisecond)
	}
	if k := p.Kafka; k != nil && k.Configs[policy.ConfigRemoteStorage] == "true" {
		r.setKafka(k)
	}
	store, err := d.Choose(o.Place())
	if err != nil {
		r.Problem = err.Error()
	}
	r.Store = store
	return r
}

// setKafka uploads every closed ledger at once, as Kafka does. A local retention that is not set is the topic's whole retention.
func (r *Rules) setKafka(k *policy.KafkaTopic) {
	const sameAsTotal = -2
	local := func(name, total string, byDefault int64) int64 {
		if n := k.Number(name, sameAsTotal); n != sameAsTotal {
			return n
		}
		return max(Never, k.Number(total, byDefault))
	}
	r.AfterBytes, r.AfterAge, r.Lag = 0, Never, Never
	r.LocalAge = Duration(local(policy.ConfigLocalRetentionMs, policy.ConfigRetentionMs, 7*24*3600*1000), time.Millisecond)
	r.LocalBytes = local(policy.ConfigLocalRetentionBytes, policy.ConfigRetentionBytes, Never)
	if k.Configs[policy.ConfigRemoteCopyDisable] == "true" {
		r.AfterBytes = Never
	}
}

// Duration returns so many units, or Never for a negative number or one beyond a lifetime.
func Duration(n int64, unit time.Duration) time.Duration {
	if n < 0 || n > int64(100*365*24*time.Hour/unit) {
		return Never
	}
	return time.Duration(n) * unit
}

// Uploads reports that ledgers are due for a store without anybody asking.
func (r *Rules) Uploads() bool { return r.apply() && (r.AfterBytes != Never || r.AfterAge != Never) }

func (r *Rules) apply() bool { return r.Store != "" || r.Problem != "" }

// uploadAt returns when a closed ledger is due for its upload, or false if that is never. newer is the size of what follows it.
func (r *Rules) uploadAt(l *ledgerlist.Ledger, newer int64) (time.Time, bool) {
	closed := time.UnixMilli(l.ClosedAt)
	if r.AfterBytes != Never && newer+max(1, l.Bytes) > r.AfterBytes {
		return closed, true
	}
	return closed.Add(r.AfterAge), r.AfterAge != Never
}

// releaseAt is uploadAt for the deletion of the bookies' copy.
func (r *Rules) releaseAt(l *ledgerlist.Ledger, newer int64) (time.Time, bool) {
	closed := time.UnixMilli(l.ClosedAt)
	switch {
	case r.LocalBytes != Never && newer >= r.LocalBytes:
		return closed, true
	case r.LocalAge != Never:
		return closed.Add(r.LocalAge), true
	}
	return time.UnixMilli(l.Copy.At).Add(r.Lag), r.Lag != Never
}
