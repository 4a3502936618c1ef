package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"geminga/integration/internal/testkit"
)

// outcome is what a teller knows of its transfer.
type outcome int

const (
	underWay  outcome = iota // or aborted, or abandoned: nobody may see it
	uncertain                // the commit was asked for
	committed
)

// transfer takes an amount from one account and gives it to another. Its two legs are messages in their topics.
type transfer struct {
	teller  string
	order   string // the message that the same transaction acknowledges; "": none
	outcome outcome
}

// leg is a message in an account. One with the transfer 0 is a mark, and has the number of an audit as its amount.
type leg struct{ transfer, amount int }

func (l leg) encode() []byte { return fmt.Appendf(nil, "%d %d", l.transfer, l.amount) }

// auditor is what one reader of all accounts has seen.
type auditor struct {
	name      string
	legs      map[int][]leg   // by transfer
	places    map[string]bool // a reader that reconnects may get a message again
	marks     map[int]int     // by audit, the accounts in which it has come to that audit's mark
	unaudited []int           // transfers
}

// books compare what the tellers have done with what the auditors see.
type books struct {
	mu          sync.Mutex
	transfers   []transfer     // the first is not used
	commits     map[string]int // by teller
	ordersTaken int            // also again, after an abort
	auditors    []*auditor
	audits      int
	findings    []string
}

func newBooks() *books { return &books{transfers: make([]transfer, 1), commits: map[string]int{}} }

func (b *books) locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *books) findLocked(format string, args ...any) {
	if len(b.findings) < 20 {
		b.findings = append(b.findings, fmt.Sprintf(format, args...))
	}
}

func (b *books) begin(teller, order string) (number int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.transfers = append(b.transfers, transfer{teller: teller, order: order})
	if order != "" {
		b.ordersTaken++
	}
	return len(b.transfers) - 1
}

// commit notes that a commit is asked for, and then whether it has succeeded.
func (b *books) commit(number int, ask func() error) error {
	b.locked(func() { b.transfers[number].outcome = uncertain })
	err := ask()
	if err == nil {
		b.locked(func() {
			b.transfers[number].outcome = committed
			b.commits[b.transfers[number].teller]++
			for _, a := range b.auditors {
				a.unaudited = append(a.unaudited, number)
			}
		})
	}
	return err
}

// newAuditor returns one that has to find all that was committed so far.
func (b *books) newAuditor(name string) *auditor {
	a := &auditor{name: name, legs: map[int][]leg{}, places: map[string]bool{}, marks: map[int]int{}}
	b.locked(func() {
		b.auditors = append(b.auditors, a)
		for number, t := range b.transfers {
			if t.outcome == committed {
				a.unaudited = append(a.unaudited, number)
			}
		}
	})
	return a
}

func (b *books) see(a *auditor, place string, message []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if a.places[place] {
		return
	}
	a.places[place] = true
	var l leg
	switch _, err := fmt.Sscan(string(message), &l.transfer, &l.amount); {
	case err != nil || l.transfer >= len(b.transfers):
		b.findLocked("%s has read %q at %s, which nobody has sent", a.name, message, place)
	case l.transfer == 0:
		a.marks[l.amount]++
	case b.transfers[l.transfer].outcome == underWay:
		b.findLocked("%s has read transfer %d of %s at %s, which is open or aborted", a.name, l.transfer,
			b.transfers[l.transfer].teller, place)
	default:
		a.legs[l.transfer] = append(a.legs[l.transfer], l)
		for _, each := range b.auditors {
			each.unaudited = append(each.unaudited, l.transfer)
		}
	}
}

// audit checks the transfers that are known to be committed, because a teller was told so or an auditor has read a leg. All their
// legs are stored, so they lie before the marks that it now has written into the accounts. Whoever has read up to those must have
// a sum of zero.
func (b *books) audit(ctx context.Context, mark func(leg) error) error {
	due := map[*auditor][]int{}
	var number int
	b.locked(func() {
		b.audits++
		for _, a := range b.auditors {
			due[a], a.unaudited = a.unaudited, nil
		}
		number = b.audits
	})
	if err := mark(leg{amount: number}); err != nil {
		return fmt.Errorf("mark of audit %d: %w", number, err)
	}
	for a, transfers := range due {
		if !b.await(ctx, func() bool { return a.marks[number] >= bankAccounts }) {
			return fmt.Errorf("%s does not come to the marks of audit %d", a.name, number)
		}
		b.locked(func() { b.checkLocked(a, transfers) })
	}
	return nil
}

func (b *books) checkLocked(a *auditor, transfers []int) {
	slices.Sort(transfers)
	for _, number := range slices.Compact(transfers) {
		switch legs, teller := a.legs[number], b.transfers[number].teller; {
		case len(legs) == 0:
			b.findLocked("%s misses transfer %d of %s, which is committed", a.name, number, teller)
		case len(legs) != 2 || legs[0].amount+legs[1].amount != 0:
			b.findLocked("the sum is wrong for %s: transfer %d of %s has the legs %v", a.name, number, teller, legs)
		}
	}
}

// orderRange has the numbers of the orders that count: from first to before next. Those from stored on may have been lost with
// their cluster.
type orderRange struct{ first, stored, next int }

// checkOrders expects each order to be either carried out once, or still waiting.
func (b *books) checkOrders(sent orderRange, waiting map[string]bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	carriedOut := map[string]int{}
	for number := range b.auditors[0].legs {
		carriedOut[b.transfers[number].order]++
	}
	for i := sent.first; i < sent.next; i++ {
		order := fmt.Sprint(i)
		lost := i >= sent.stored && carriedOut[order] == 0
		if !lost && carriedOut[order] != map[bool]int{false: 1}[waiting[order]] {
			b.findLocked("order %s was carried out %d times; it is still waiting: %t", order, carriedOut[order], waiting[order])
		}
	}
}

func (b *books) await(ctx context.Context, condition func() bool) (met bool) {
	for ctx.Err() == nil {
		b.locked(func() { met = condition() })
		if met {
			break
		}
		testkit.Wait(ctx, 10*time.Millisecond)
	}
	return met
}
