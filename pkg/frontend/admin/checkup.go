package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/sys/selfreport"
)

// The checkup collects the reports of all daemons for geminga doctor, which may be able to reach only one broker. It opens no
// topic and changes nothing. Whatever does not answer in time is named, and the rest is still answered.

const checkupTimeout = 10 * time.Second

// Daemon is what only the program around the broker knows.
type Daemon struct {
	Report  func(details bool) *selfreport.Daemon
	Bookies *bookieclient.Client
}

// checkup are where the reports come from.
type checkup struct {
	Daemon
	Standalone bool
	Live       func() []ownership.Member // this broker first
	// ReportAt calls Report of another broker. An older build gives errors.ErrUnsupported.
	ReportAt func(ctx context.Context, broker ownership.Member, details bool) (*selfreport.Daemon, error)
	Topics   func(ctx context.Context, fresh bool) (*inventory.Snapshot, error)
	Policies *catalog.Policies
}

// Collect asks all at once.
func (from *checkup) Collect(ctx context.Context, details bool) *selfreport.Cluster {
	ctx, cancel := context.WithTimeout(ctx, checkupTimeout)
	defer cancel()
	live, bookies := from.Live(), from.Bookies.Storage().Bookies
	if from.Standalone {
		bookies = nil
	}
	c := &selfreport.Cluster{Standalone: from.Standalone}
	c.Brokers, c.Bookies = make([]selfreport.Answer, len(live)), make([]selfreport.Answer, len(bookies))
	var asked sync.WaitGroup
	for i, m := range live {
		report := func() (*selfreport.Daemon, error) { return from.ReportAt(ctx, m, details) }
		if i == 0 {
			report = func() (*selfreport.Daemon, error) { return from.Report(details), nil }
		}
		asked.Go(func() { c.Brokers[i] = askForReport(m.Name(), report) })
	}
	for i, b := range bookies {
		report := func() (*selfreport.Daemon, error) { return from.reportOfBookie(ctx, b, details) }
		asked.Go(func() { c.Bookies[i] = askForReport(b.ID, report) })
	}
	var err error
	c.Namespaces, err = from.namespaces(ctx)
	if err != nil {
		c.NamespacesError = err.Error()
	}
	asked.Wait()
	slices.SortFunc(c.Brokers, func(a, b selfreport.Answer) int { return cmp.Compare(a.Name, b.Name) })
	return c
}

func (from *checkup) reportOfBookie(ctx context.Context, b bookieclient.BookieState, details bool) (*selfreport.Daemon, error) {
	if b.State == bookieclient.Silent {
		return nil, errors.New("it is silent")
	}
	text, err := from.Bookies.Report(ctx, b.Address, details)
	if err != nil {
		return nil, err
	}
	d := &selfreport.Daemon{}
	return d, json.Unmarshal(text, d)
}

func askForReport(name string, report func() (*selfreport.Daemon, error)) selfreport.Answer {
	a := selfreport.Answer{Name: name, Asked: time.Now()}
	switch d, err := report(); {
	case errors.Is(err, errors.ErrUnsupported):
		a.Older = true
	case err != nil:
		a.Error = err.Error()
	default:
		a.Daemon = d
	}
	a.Answered = time.Now()
	return a
}
