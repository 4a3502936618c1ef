package quota

import (
	"fmt"
	"testing"
	"time"
)

func producing(user, id string, rate float64) Quota {
	return Quota{Entity{user, id}, map[Key]float64{Producer: rate}}
}

func TestTheMostParticularQuotaApplies(t *testing.T) {
	order := []Entity{{"u", "c"}, {"u", Default}, {"u", ""}, {Default, "c"}, {Default, Default}, {Default, ""}, {"", "c"}, {"", Default}}
	var l Limiter
	for i, e := range order {
		l.Set(producing(e.User, e.ClientID, float64(i+1)))
	}
	for i, e := range order {
		if _, rate := l.Spend(Client{User: "u", ID: "c"}, Producer, 0, time.Now()); rate != float64(i+1) {
			t.Errorf("quota %v applies, want %d", rate, i+1)
		}
		if _, rate := l.Spend(Client{User: "u", ID: "c"}, Consumer, 0, time.Now()); rate != 0 {
			t.Errorf("the consumer has the rate %v", rate)
		}
		l.Set(Quota{Entity: e})
	}
}

func TestWhoSharesARate(t *testing.T) {
	now := time.Now()
	for e, want := range map[Entity]string{
		{Default, ""}: "[2s 2s 0s]", {"", Default}: "[2s 0s 2s]", {Default, Default}: "[2s 0s 0s]",
	} {
		var l Limiter
		l.Set(producing(e.User, e.ClientID, 100))
		l.Spend(Client{User: "u", ID: "c"}, Producer, 1, now.Add(-72*time.Hour)) // a pause earns nothing
		l.Spend(Client{User: "u", ID: "c"}, Producer, 300, now)
		var waits []time.Duration
		for _, c := range []Client{{User: "u", ID: "c"}, {User: "u", ID: "d"}, {User: "v", ID: "c"}} {
			wait, _ := l.Spend(c, Producer, 0, now)
			waits = append(waits, wait)
		}
		if fmt.Sprint(waits) != want {
			t.Errorf("%v: %v, want %s", e, waits, want)
		}
	}
}

func TestSpendingAllocatesNothingAndForgetsIdleClients(t *testing.T) {
	var l Limiter
	l.Set(producing("", Default, 1000))
	now := time.Now()
	for i := range 10_000 {
		now = now.Add(time.Second)
		l.Spend(Client{User: "u", ID: fmt.Sprint(i)}, Producer, 1000, now)
	}
	allocations := testing.AllocsPerRun(100, func() { l.Spend(Client{User: "u", ID: "c"}, Producer, 1, now) })
	if allocations > 0 || len(l.mu.accounts) > 200 {
		t.Errorf("%v allocations, %d accounts", allocations, len(l.mu.accounts))
	}
}
