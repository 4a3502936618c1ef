package manage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// Transactions returns the commands for transactions.
func Transactions(s *session.Session) *cobra.Command {
	return session.Group("transactions", "Show the transactions that block readers, and abort them",
		s.AdminCommand("list", "List the transactions that are open or ending, oldest first", listTransactions),
		s.AdminCommand("show ID", "Show a transaction with its topics, subscriptions and groups", showTransaction),
		s.Destructive(s.AdminCommand("abort ID", "Abort a transaction, so that the readers of its topics can continue", abortTransaction)))
}

// transactionID leaves out Pulsar's parentheses, which a shell would take for its own.
func transactionID(t *adminclient.Transaction) string {
	return fmt.Sprintf("%d:%d", t.Coordinator, t.Sequence)
}

func findTransaction(ctx context.Context, c session.Call) (adminclient.Transaction, error) {
	most, least, _ := strings.Cut(strings.Replace(strings.Trim(c.Args[0], "()"), ",", ":", 1), ":")
	coordinator, badMost := strconv.ParseUint(most, 10, 64)
	sequence, badLeast := strconv.ParseUint(least, 10, 64)
	if badMost != nil || badLeast != nil {
		return adminclient.Transaction{}, session.Invalidf("%q is not a transaction id, such as 3:17 or (3,17)", c.Args[0])
	}
	t, err := c.Admin.Transaction(ctx, coordinator, sequence)
	return t, session.HintOn(session.NotFound, err, "geminga transactions list shows those that are open.")
}

// participants returns a row for each: its kind, its name and its position.
func participants(t *adminclient.Transaction) (rows [][]string) {
	for _, topic := range slices.Sorted(maps.Keys(t.Produced)) {
		rows = append(rows, []string{"topic", session.Short(topic), t.Produced[topic].Start})
	}
	for _, topic := range slices.Sorted(maps.Keys(t.Acked)) {
		for _, name := range slices.Sorted(maps.Keys(t.Acked[topic])) {
			rows = append(rows, []string{"subscription", name + " of " + session.Short(topic), t.Acked[topic][name].Cumulative})
		}
	}
	for _, group := range t.Groups {
		rows = append(rows, []string{"group", group, ""})
	}
	return rows
}

func participantsInBrief(t *adminclient.Transaction) string {
	switch rows := participants(t); len(rows) {
	case 0:
		return "nothing"
	case 1:
		return rows[0][1]
	default:
		return fmt.Sprintf("%s and %d more", rows[0][1], len(rows)-1)
	}
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func listTransactions(ctx context.Context, c session.Call) error {
	list, err := c.Admin.Transactions(ctx)
	if err != nil {
		return err
	}
	if shown := len(list.Transactions); shown < list.Total {
		c.Warn(fmt.Sprintf("these are the oldest %s of %s", units.Count(shown), units.Count(list.Total)))
	}
	return c.Show(list.Transactions, func() {
		var rows [][]string
		for i := range list.Transactions {
			t := &list.Transactions[i]
			rows = append(rows, []string{transactionID(t), strings.ToLower(t.Status), units.Age(millis(list.Now - t.Opened)),
				units.Duration(millis(t.TimeoutMillis)), t.Owner, t.TransactionalID, participantsInBrief(t)})
		}
		c.Table([]string{"ID", "STATE", ">AGE", ">TIMEOUT", "ROLE", "TRANSACTIONAL ID", "HOLDS"}, rows, "No transaction is open.")
	})
}

func showTransaction(ctx context.Context, c session.Call) error {
	t, err := findTransaction(ctx, c)
	if err != nil {
		return err
	}
	return c.Show(t, func() {
		fields := []string{
			"Transaction", transactionID(&t), "State", strings.ToLower(t.Status), "Ended by", t.EndedBy, "Role", t.Owner,
			"Transactional id", t.TransactionalID,
		}
		if t.Opened == 0 {
			c.Out.Fields(fields...)
			return
		}
		c.Out.Fields(append(fields, "Age", units.Age(time.Since(time.UnixMilli(t.Opened))), "Timeout",
			units.Duration(millis(t.TimeoutMillis)))...)
		c.Table([]string{"PARTICIPANT", "NAME", "POSITION"}, participants(&t), "It has no participants yet.")
	})
}

func abortTransaction(ctx context.Context, c session.Call) error {
	t, err := findTransaction(ctx, c)
	if err != nil {
		return err
	}
	id := transactionID(&t)
	if t.Status == "OPEN" {
		err = c.Confirm(ctx, func() ([]string, error) {
			return []string{
				fmt.Sprintf("This aborts the transaction %s, which holds %s.", id, participantsInBrief(&t)),
				"Its messages are lost, even if a job has stored the transaction in a checkpoint and would commit it later.",
			}, nil
		})
	}
	if err == nil {
		err = c.Wait("Aborting "+id, func() error { return c.Admin.AbortTransaction(ctx, t.Coordinator, t.Sequence) })
	}
	if err != nil {
		return err
	}
	return c.Done("Aborted the transaction %s.", id)
}
