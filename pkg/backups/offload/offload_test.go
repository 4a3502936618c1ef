package offload

import (
	"errors"
	"testing"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/ledger"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// threeLedgers have 100 bytes each, and were closed three, two and one hour before noon.
func threeLedgers() Log {
	log := Log{Stays: func(ledger.ID) bool { return false }}
	for i := range 3 {
		closed := noon.Add(time.Duration(i-3) * time.Hour).UnixMilli()
		log.Ledgers = append(log.Ledgers, ledgerlist.Ledger{ID: ledger.ID(1 + i), Group: 1, Bytes: 100, Closed: true, ClosedAt: closed})
	}
	return log
}

// settle takes all steps that are due at noon. It returns a letter for each ledger: on the bookies, copied, or only in the store.
func settle(tracker *Tracker, log Log) (places string) {
	for step, due := tracker.Begin(log, noon); due; step, due = tracker.Begin(log, noon) {
		l := &log.Ledgers[step.Ledger.ID-1]
		if l.Copied() {
			l.Group = ledgerlist.NoGroup
		}
		l.Copy = ledgerlist.Copy{Series: "o", At: noon.UnixMilli()}
		tracker.End(l.ID, nil, noon)
	}
	for _, l := range log.Ledgers {
		places += map[[2]bool]string{{true, false}: "b", {true, true}: "c", {false, true}: "s"}[[2]bool{l.OnBookies(), l.Copied()}]
	}
	return places
}

func trackerOf(p policy.Policies) *Tracker {
	tracker := &Tracker{}
	choose := func(string, string) (string, error) { return "store", nil }
	tracker.Configure(RulesOf(&p, Defaults{AfterBytes: Never, AfterAge: Never, Lag: time.Hour, Choose: choose}))
	return tracker
}

func TestWhereThePoliciesPutLedgers(t *testing.T) {
	kafka := func(name, value string) policy.Policies {
		return policy.Policies{Kafka: &policy.KafkaTopic{Configs: map[string]string{policy.ConfigRemoteStorage: "true", name: value}}}
	}
	number := func(n int64) *int64 { return &n }
	for i, c := range []struct {
		policies policy.Policies
		want     string
	}{
		{policy.Policies{}, "bbb"},
		{policy.Policies{OffloadThreshold: number(0)}, "ccc"},
		{policy.Policies{OffloadThreshold: number(200)}, "cbb"},
		{policy.Policies{OffloadThreshold: number(199), OffloadDeletionLag: number(0)}, "ssb"},
		{policy.Policies{OffloadThreshold: number(0), OffloadDeletionLag: number(-1)}, "ccc"},
		{policy.Policies{OffloadThresholdSeconds: number(7200)}, "ccb"},
		{policy.Policies{OffloadThresholdSeconds: number(1 << 62)}, "bbb"},
		{kafka(policy.ConfigRetentionMs, "-1"), "ccc"},
		{kafka(policy.ConfigLocalRetentionMs, "7200000"), "ssc"},
		{kafka(policy.ConfigLocalRetentionBytes, "200"), "scc"},
		{kafka(policy.ConfigRemoteCopyDisable, "true"), "bbb"},
		{kafka(policy.ConfigRemoteStorage, "false"), "bbb"},
	} {
		if got := settle(trackerOf(c.policies), threeLedgers()); got != c.want {
			t.Errorf("case %d: %s, want %s", i, got, c.want)
		}
	}
}

func TestARequestAndItsFailure(t *testing.T) {
	tracker, log := trackerOf(policy.Policies{}), threeLedgers()
	if err := tracker.Request(3); err != nil || !errors.Is(tracker.Request(3), ErrRunning) {
		t.Fatalf("the first request gives %v, or the second is taken", err)
	}
	step, _ := tracker.Begin(log, noon)
	tracker.End(step.Ledger.ID, errors.New("403"), noon)
	if got, status := settle(tracker, log), tracker.Status(); got != "bbb" || status.Running || status.LastError == nil {
		t.Fatalf("just after a failure: %s, %+v", got, status)
	}
	_ = tracker.Request(3)
	if got, status := settle(tracker, log), tracker.Status(); got != "ccb" || status.Running || status.LastError != nil {
		t.Fatalf("after another request: %s, %+v", got, status)
	}
}
