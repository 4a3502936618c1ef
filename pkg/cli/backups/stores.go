package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
)

// storeCommands are those below geminga stores.
type storeCommands struct {
	all, lost, undo, force bool
}

// Stores returns the commands for the object stores themselves.
func Stores(s *session.Session) *cobra.Command {
	st := &storeCommands{}
	list := s.AdminCommand("list", "Show whether the object stores work, and what is damaged in them", st.list)
	list.Long = "Asks each object store, and ends with code 7 if one of them needs an operator."

	repair := s.AdminCommand("repair", "Look for damaged and missing objects now, and replace them from other copies", st.repair)
	repair.Long = "The brokers do this by themselves. An object is replaced from the bookies, from another store, or from a backup.\n" +
		"The command ends with code 7 if some cannot be replaced."
	repair.Flags().BoolVar(&st.all, "all", false, "read every object, and not only those that are missing or known to be damaged")

	accept := s.Destructive(s.AdminCommand("accept-loss [TOPIC]",
		"Drop lost ledgers, so that consumers can continue after them", st.acceptLoss))
	accept.Long = "Readers wait at a ledger whose objects are damaged or missing. This takes such ledgers out of their topics, or only\n" +
		"out of TOPIC, so that readers skip them. It first looks for every other copy again."

	move := s.Destructive(s.AdminCommand("move FROM TO", "Move all messages and backups to another store while the cluster serves", st.move))
	move.Long = "FROM and TO are names of stores in the brokers' settings. Nothing is deleted in FROM, but the cluster never uses that\n" +
		"name again. If the move is interrupted, run the same command again."
	move.Example = "  geminga stores move main new\n  geminga stores move main new --lost"
	move.Flags().BoolVar(&st.lost, "lost", false,
		"FROM is gone or damaged: take its messages from other copies, and leave out those that have no other copy")

	adopt := s.Destructive(s.AdminCommand("adopt CLUSTER", "Take over the objects and backups of a cluster that is gone", st.adopt))
	adopt.Long = "A restored cluster reads the objects of its source, and nobody deletes those once the source is gone. After this command,\n" +
		"this cluster deletes them like its own. CLUSTER is the UUID that geminga stores list shows."
	adopt.Flags().BoolVar(&st.undo, "undo", false, "stop deleting that cluster's objects and backups")

	takeOver := s.Destructive(s.AdminCommand("take-over", "End a fork whose other history is gone, as after a rollback", st.takeOver))
	takeOver.Long = "A cluster stops deleting objects when a copy of it has used its stores. Run this on the " +
		"copy that you keep, when the\n" +
		"other is gone for good. It is refused if the other is running."

	separate := s.AdminCommand("separate", "End a fork by making this clone a cluster of its own", st.separate)
	separate.Long = "Run this on the clone when both it and its original are to go on. The clone gets its own folders in the stores, and\n" +
		"the original keeps the objects that the clone needs. Older versions cannot open the clone afterwards."
	separate.Flags().BoolVar(&st.force, "force", false, "separate although this cluster has not noticed that it is a clone")

	cmd := session.Group("stores", "Check, repair and move object stores", list, repair, accept, move, adopt, takeOver, separate)
	cmd.Aliases = []string{"store"}
	return cmd
}

func (*storeCommands) list(ctx context.Context, c session.Call) error {
	all, err := c.Admin.Stores(ctx)
	if err != nil {
		return err
	}
	problems := problemsOf(&all)
	if err := c.Show(all, func() { printStores(c, &all) }); err != nil || len(problems) == 0 {
		return err
	}
	return session.Fail(session.Unhealthy, fmt.Errorf("the object stores have %s", units.Plural(len(problems), "problem")),
		"docs/operating/object-stores.md says what to do.")
}

func problemsOf(all *adminclient.Stores) (problems []string) {
	for _, s := range all.Stores {
		if s.Error != "" {
			problems = append(problems, fmt.Sprintf("the object store %q does not work: %s", s.Name, s.Error))
		}
	}
	return append(problems, all.Problems...)
}

func printStores(c session.Call, all *adminclient.Stores) {
	var rows [][]string
	var notes []string
	for _, s := range all.Stores {
		state := "works"
		switch {
		case s.MovedTo != "":
			state = "moved to " + s.MovedTo
		case s.Error != "":
			state = "fails"
		case s.HasBackups:
			state += ", takes the backups"
		}
		rows = append(rows, []string{s.Name, state, s.Address})
		for _, source := range s.DependsOn {
			notes = append(notes, fmt.Sprintf("This cluster reads objects of the cluster %s in %s. If that cluster is gone for good, "+
				"run: geminga stores adopt %[1]s", source, s.Name))
		}
		for _, source := range s.Adopted {
			notes = append(notes, fmt.Sprintf("This cluster has adopted the objects of %s in %s.", source, s.Name))
		}
		for _, holder := range s.HeldBy {
			notes = append(notes, fmt.Sprintf("The cluster %s holds some of those objects. If it is gone for good too, "+
				"run: geminga stores adopt %[1]s", holder))
		}
	}
	c.Table([]string{"STORE", "STATE", "ADDRESS"}, rows, "")
	if !all.Verified.IsZero() {
		c.Out.Line("Every object was last verified %s ago.", units.Age(time.Since(all.Verified)))
	}
	for _, note := range notes {
		c.Out.Line("%s", note)
	}
	printLosses(c, all.Losses, len(all.Losses))
	for _, problem := range problemsOf(all) {
		c.Out.Line("Problem: %s", problem)
	}
	for _, warning := range all.Warnings {
		c.Out.Line("Warning: %s", warning)
	}
}

// printLosses shows the first of so many.
func printLosses(c session.Call, losses []adminclient.Loss, total int) {
	if len(losses) == 0 {
		return
	}
	var rows [][]string
	for _, loss := range losses {
		var users []string
		if loss.Live {
			users = append(users, "its readers")
		}
		if loss.Backups > 0 {
			users = append(users, fmt.Sprintf("%s up to %s", units.Plural(loss.Backups, "backup"), loss.NewestBackup))
		}
		rows = append(rows, []string{
			loss.Name, strconv.FormatInt(loss.Ledger, 10), units.Count(loss.Entries), loss.Store, strings.Join(users, ", "), loss.Reason,
		})
	}
	c.Out.Table([]string{"MISSING FROM", ">LEDGER", ">ENTRIES", "STORE", "NEEDED BY", "REASON"}, rows)
	if total > len(losses) {
		c.Out.Line("… and %s.", units.Plural(total-len(losses), "more ledger"))
	}
}

func (st *storeCommands) repair(ctx context.Context, c session.Call) error {
	done, err := runJob(ctx, c, adminclient.BackupRequest{Kind: "repair", All: st.all})
	if done.Checked == nil {
		return err
	}
	return report(c, done, err, func() {
		c.Out.Line("Read %s, and repaired %s.", units.Plural(done.Checked.Read, "ledger"), units.Count(done.Checked.Repaired))
	})
}

// report shows the result of a job, also of one that has ended with an error.
func report(c session.Call, done adminclient.BackupResult, failure error, headline func()) error {
	return cmp.Or(failure, c.Show(done, func() {
		headline()
		for _, note := range done.Notes {
			c.Out.Line("note: %s", note)
		}
		printLosses(c, done.Missing, done.MissingLedgers)
	}))
}

func (*storeCommands) acceptLoss(ctx context.Context, c session.Call) error {
	all, err := c.Admin.Stores(ctx)
	if err != nil {
		return err
	}
	losses := slices.DeleteFunc(all.Losses, func(loss adminclient.Loss) bool { return !loss.Live })
	if len(c.Args) > 0 {
		losses, err = ofTopic(c, losses)
		if err != nil {
			return err
		}
	}
	if i := slices.IndexFunc(all.Stores, func(s adminclient.Store) bool { return s.Error != "" }); len(losses) == 0 && i >= 0 {
		return session.Fail(session.Unhealthy, fmt.Errorf("nothing was dropped, because the store %q does not work", all.Stores[i].Name),
			"If it is lost for good, add a new store, and first run: geminga stores move "+all.Stores[i].Name+" NEW --lost")
	}
	if len(losses) == 0 {
		return c.Done("Nothing is known to be lost there. geminga stores repair looks for damage.")
	}
	r := adminclient.BackupRequest{Kind: "acceptLoss"}
	var consequences []string
	for _, loss := range losses {
		r.Series = append(r.Series, loss.Series)
		consequences = append(consequences, fmt.Sprintf("This drops ledger %d of %s: %s in %s.", loss.Ledger, loss.Name,
			units.RoughSize(loss.Bytes), units.Plural(loss.Entries, "entry")))
	}
	consequences = append(consequences, "An entry is a producer's batch, and may have many messages.")
	if err := c.Confirm(ctx, func() ([]string, error) { return consequences, nil }); err != nil {
		return err
	}
	done, err := runJob(ctx, c, r)
	if err != nil && len(done.Dropped) == 0 {
		return err
	}
	return report(c, done, err, func() { c.Out.Line("Dropped %s.", units.Plural(len(done.Dropped), "ledger")) })
}

// ofTopic returns the losses of the topic that the argument names. Other topics that share a series with it lose that too.
func ofTopic(c session.Call, losses []adminclient.Loss) ([]adminclient.Loss, error) {
	topic, err := c.AnyTopic(c.Args[0])
	series := map[string]bool{}
	for _, loss := range losses {
		name, bad := naming.ParseTopicName(loss.Name)
		if bad == nil && (name == topic || name.Partitioned() == topic) {
			series[loss.Series] = true
		}
	}
	return slices.DeleteFunc(losses, func(loss adminclient.Loss) bool { return !series[loss.Series] }), err
}

func (st *storeCommands) move(ctx context.Context, c session.Call) error {
	r := adminclient.BackupRequest{Kind: "move", From: c.Args[0], To: c.Args[1], Lost: st.lost}
	if err := checkAllBrokersHave(ctx, c, r.To); err != nil {
		return err
	}
	question := fmt.Sprintf("This copies all messages and backups of the store %s to %s, and stops using %[1]s. "+
		"Older versions cannot open the cluster afterwards.", r.From, r.To)
	if st.lost {
		question += " Messages that have no readable copy anywhere stay missing."
	}
	done, err := confirmAndRun(ctx, c, r, question)
	if done.Moved == nil || err != nil && len(done.Missing) == 0 {
		return err
	}
	return report(c, done, err, func() {
		if err != nil && !isIncomplete(err) {
			return
		}
		c.Out.Line("Moved the store %s to %s: copied %s and %s.", r.From, r.To, units.RoughSize(done.Moved.Bytes),
			units.Plural(done.Moved.Backups, "backup"))
		c.Out.Line("The cluster does not need %s any more. In objectStores and backupStore of all brokers, put %s in its place.", r.From, r.To)
	})
}

// checkAllBrokersHave keeps a move from beginning in the middle of the restart that adds its store.
func checkAllBrokersHave(ctx context.Context, c session.Call, store string) error {
	cluster, err := c.Admin.Checkup(ctx, false)
	if err != nil {
		return err
	}
	for _, b := range cluster.Brokers {
		if b.Daemon == nil {
			return session.Fail(session.Unhealthy, fmt.Errorf("the broker %s does not answer, or runs an older version", b.Name), "")
		}
		if !slices.Contains(b.Stores, store) {
			return session.Fail(session.Usage, fmt.Errorf("the settings of the broker %s name no object store %q", b.Name, store),
				"Add it to objectStores of all brokers, and restart them one at a time.")
		}
		if failure := b.FailingStores[store]; failure != "" {
			return session.Fail(session.Unhealthy, fmt.Errorf("the store %q does not work for %s: %s", store, b.Name, failure), "")
		}
	}
	return nil
}

func confirmAndRun(ctx context.Context, c session.Call, r adminclient.BackupRequest, question string) (adminclient.BackupResult, error) {
	if err := c.Confirm(ctx, func() ([]string, error) { return []string{question}, nil }); err != nil {
		return adminclient.BackupResult{}, err
	}
	return runJob(ctx, c, r)
}

func (st *storeCommands) adopt(ctx context.Context, c session.Call) error {
	cluster := c.Args[0]
	if st.undo {
		if _, err := runJob(ctx, c, adminclient.BackupRequest{Kind: "disown", Cluster: cluster}); err != nil {
			return err
		}
		return c.Done("This cluster does not delete the objects of %s any more.", cluster)
	}
	done, err := confirmAndRun(ctx, c, adminclient.BackupRequest{Kind: "adopt", Cluster: cluster}, fmt.Sprintf(
		"This cluster will delete the backups of %s by its own retention, and then the objects that it does not need. "+
			"If that cluster is only stopped, or runs an older version, it loses offloaded messages.", cluster))
	if err != nil {
		return err
	}
	c.Warn(done.Notes...)
	return c.Done("Adopted the objects and backups of %s.", cluster)
}

func (*storeCommands) takeOver(ctx context.Context, c session.Call) error {
	_, err := confirmAndRun(ctx, c, adminclient.BackupRequest{Kind: "takeOver"},
		"This cluster will delete the objects that only its other history needs. If that one is started again, it may have lost "+
			"offloaded messages. Its backups stay until they expire.")
	if err != nil {
		return err
	}
	return c.Done("This cluster is the only owner of its objects again.")
}

func (st *storeCommands) separate(ctx context.Context, c session.Call) error {
	if _, err := runJob(ctx, c, adminclient.BackupRequest{Kind: "separate", Force: st.force}); err != nil {
		return err
	}
	return c.Done("This cluster now has its own folders in the object stores. Both it and its original delete objects again.")
}
