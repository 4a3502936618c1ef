package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/sys/jobs"
)

// The upkeep of the stores only adds objects, and replaces damaged ones with what they had. So it needs no lease, and a backup
// never waits for it. Each of its three parts has a goroutine, since each can take hours.

// keepChecking runs a check as often as the collection, and on any broker as soon as a reader has met damage. A broker also runs
// one when it first leads, since the cluster may have been started from an old copy of its disks.
func (s *Service) keepChecking() {
	for led := false; ; {
		var err error
		select {
		case <-s.life.Done():
			return
		case <-s.suspected:
			_, err = s.check(s.life, none, &progress{})
			jobs.Receive(s.life, time.After(checkPause)) // readers report the same damage again and again
		case <-time.After(s.tick()):
			switch st, leads := s.leads(); {
			case !leads:
			case !led && (st.CheckError == "" || due(st.Checked, st.CheckError, s.opts.CollectInterval)):
				_, err = s.check(s.life, none, &progress{})
				led = err == nil
			case due(st.Checked, st.CheckError, s.opts.CollectInterval):
				err = s.checkRoutinely(s.life)
			}
		}
		s.warn("the check of the object stores has failed, and will be tried again", err)
	}
}

const checkPause = 10 * time.Second

func (s *Service) warn(message string, err error) {
	if err != nil && s.life.Err() == nil {
		s.env.Logger.Warn(message, "reason", err)
	}
}

func (s *Service) keepSecondCopies() {
	for jobs.Receive(s.life, time.After(s.tick())) {
		st, leads := s.leads()
		_, _, wanted := s.secondCopies(s.env.Stores.KnownState())
		if leads && (wanted || st.DuplicateError != "") && due(st.Duplicated, st.DuplicateError, s.opts.CollectInterval) {
			s.warn("some ledgers have no second copy yet", s.duplicate(s.life, &progress{}))
		}
	}
}

// secondCopies says in which store the ledgers get another copy whose lists name the store of the backups. A backup shares their
// objects, so they would have only one. Such ledgers come from a restore, or from a policy that offloads to that store.
func (s *Service) secondCopies(state *tiering.State) (of, in string, wanted bool) {
	of, in = state.Current(s.opts.Store), state.Current(s.env.Stores.Names()[0])
	return of, in, of != in
}

// secondCopiesOf returns the needs for them.
func (s *Service) secondCopiesOf(inv *inventory) (all []*need) {
	of, in, wanted := s.secondCopies(inv.state)
	for _, n := range inv.needs.sorted() {
		if wanted && n.ledger.Copy.Store == of && n.live() {
			all = append(all, n.movedTo(archive.Location{Store: in, Cluster: inv.state.ID}))
		}
	}
	return all
}

// movedTo returns the need for the same series in another location.
func (n *need) movedTo(at archive.Location) *need {
	return &need{ledger: at.Of(n.ledger), listed: n.listed, users: n.users}
}

// duplicate makes the second copies that are missing. One that has no source is left out, since a check reports the first.
func (s *Service) duplicate(ctx context.Context, p *progress) error {
	select {
	case s.duplicating <- struct{}{}:
		defer func() { <-s.duplicating }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	inv, err := s.readLists(ctx)
	if err != nil {
		return err
	}
	err = s.writeSecondCopies(ctx, inv.state, s.secondCopiesOf(inv), func(*need) bool { return true }, p)
	return errors.Join(err, s.editStatus(ctx, func(st *Status) { st.Duplicated, st.DuplicateError = time.Now(), textOf(err) }))
}

func (s *Service) writeSecondCopies(ctx context.Context, state *tiering.State, all []*need, trust func(*need) bool, p *progress) error {
	if len(all) == 0 {
		return nil
	}
	place, err := s.env.Stores.Recognize(ctx, all[0].ledger.Copy.Store)
	if err != nil {
		return err
	}
	if _, err := s.env.Stores.History.Claim(ctx, place); err != nil {
		return err
	}
	t := s.newTransfers(ctx, place, state, p)
	err = t.copyAll(ctx, fmt.Sprintf("making a second copy in the store %q", place.Name), all, trust)
	for _, lost := range t.failed {
		err = cmp.Or(err, lost.doubt)
	}
	return err
}

const (
	// verifySlice is how long the background verification goes on before it reads again what is needed.
	verifySlice = time.Hour
	// leastCost is what one object counts for at least, so that the rate also bounds the requests.
	leastCost = 64 << 10

	reportSuspectsEvery = 15 * time.Minute
)

// keepVerifying reads every object that the cluster needs, at a bounded rate, and repairs what is damaged.
func (s *Service) keepVerifying() {
	for s.opts.VerifyRate > 0 && jobs.Receive(s.life, time.After(s.tick())) {
		st, leads := s.leads()
		if leads && (st.Pass.Next != "" || due(st.Pass.Began, "", s.opts.VerifyInterval)) {
			if err := s.verifySome(s.life, st.Pass); err != nil {
				s.warn("the verification of the object stores is interrupted, and will go on", err)
				jobs.Receive(s.life, time.After(retryAfter))
			}
		}
	}
}

// Pass is one round of the background verification.
type Pass struct {
	Began time.Time `json:"began,omitzero"`
	// Next is the series with which it goes on, on whichever broker. It is empty when the round has ended.
	Next string `json:"next,omitempty"`
	// Incomplete says that some objects could not be read in this round.
	Incomplete bool `json:"incomplete,omitempty"`
}

func (s *Service) verifySome(ctx context.Context, pass Pass) error {
	if pass.Next == "" {
		pass = Pass{Began: time.Now()}
	}
	inv, err := s.readInventory(ctx)
	if err != nil {
		return err
	}
	all := append(inv.needs.sorted(), s.secondCopiesOf(inv)...)
	name := func(n *need) string { return seriesOf(&n.ledger).String() }
	all = slices.DeleteFunc(all, func(n *need) bool { return name(n) < pass.Next })
	slices.SortFunc(all, func(a, b *need) int { return cmp.Compare(name(a), name(b)) })
	pass.Incomplete = pass.Incomplete || inv.unread != nil
	v := &slowVerifier{service: s, state: inv.state, places: map[string]*tiering.Place{}}
	began, saved := time.Now(), time.Now()
	for _, n := range all {
		pass.Next = name(n)
		if _, leads := s.leads(); !leads || time.Since(began) > verifySlice {
			return v.save(ctx, pass)
		}
		// Each report costs a check, and most suspects have merely been collected meanwhile.
		if since := time.Since(saved); since > reportSuspectsEvery || since > saveEvery && len(v.suspects) == 0 {
			saved = time.Now()
			_ = v.save(ctx, pass) // otherwise a little is read twice
		}
		pass.Incomplete = !v.verify(ctx, n) || pass.Incomplete
	}
	pass.Next = ""
	return cmp.Or(context.Cause(ctx), v.save(ctx, pass))
}

func (v *slowVerifier) save(ctx context.Context, pass Pass) error {
	for _, l := range v.suspects {
		v.service.Suspect(l)
	}
	v.suspects = nil
	return v.service.editStatus(ctx, func(st *Status) {
		st.Pass = pass
		if pass.Next == "" && !pass.Incomplete {
			st.Verified = pass.Began
		}
	})
}

// slowVerifier reads series one after the other.
type slowVerifier struct {
	service  *Service
	state    *tiering.State
	places   map[string]*tiering.Place // nil for a store that does not answer
	suspects []ledgerlist.Ledger
}

// verify reports whether it could read a series. It leaves the repair to a check, which knows whether that is still needed.
func (v *slowVerifier) verify(ctx context.Context, n *need) bool {
	s, store := v.service, n.ledger.Copy.Store
	if _, asked := v.places[store]; !asked {
		v.places[store] = nil
		if place, err := s.env.Stores.Recognize(ctx, store); err == nil {
			v.places[store] = place
		}
	}
	if v.places[store] == nil {
		return false
	}
	err := archive.Verify(ctx, v.places[store], &n.ledger, func(bytes int64) {
		jobs.Receive(ctx, time.After(time.Duration(float64(max(bytes, leastCost))/float64(s.opts.VerifyRate)*float64(time.Second))))
	})
	switch {
	case archive.IsDamage(err):
		v.suspects = append(v.suspects, n.ledger)
	case err != nil:
		delete(v.places, store)
		return false
	}
	return true
}
