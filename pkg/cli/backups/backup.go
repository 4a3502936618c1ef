package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// commands are those below geminga backup.
type commands struct {
	store     string
	olderThan time.Duration
}

// Backup returns the command that takes a backup, with those that manage them.
func Backup(s *session.Session) *cobra.Command {
	b := &commands{}
	prune := s.Destructive(s.AdminCommand("prune", "Delete old backups, and the objects that nothing needs any more", b.prune))
	prune.Long = "The brokers also do this every hour, according to backupRetentionHours. The newest backup is never deleted."
	prune.Flags().Var(session.Duration(&b.olderThan), "older-than", "delete the backups that are older than this `AGE`, such as 30d")
	release := s.Destructive(s.AdminCommand("release CLUSTER",
		"Stop keeping objects for a restored cluster that is gone", b.release))
	release.Long = "A cluster that was restored from a backup reads this cluster's objects, and holds them.\n" +
		"CLUSTER is its UUID, which geminga backup list shows."
	verify := s.AdminCommand("verify [BACKUP]", "Read a whole backup and verify its checksums (default: this cluster's newest)", b.verify)
	verify.Long = "Damaged and missing objects of this cluster's backups are replaced from other copies. The command ends with code 1 if\n" +
		"it has found any, and says whether it could replace them."
	cmd := session.Group("backup", "Take a backup of the cluster while it serves; list, verify and prune backups",
		s.AdminCommand("list", "List the backups in the object store, including those of other clusters", b.list),
		verify, prune, s.Destructive(s.AdminCommand("delete BACKUP", "Delete one backup", b.delete)), release)
	cmd.Aliases = []string{"backups"}
	cmd.Example = "  geminga backup\n  geminga backup list\n  geminga backup verify"
	cmd.PersistentFlags().StringVar(&b.store, "store", "", "the `NAME` of an object store of the brokers (default: backupStore)")
	unknown, take := cmd.RunE, s.AdminCommand("backup", "", b.take).RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 || cmd.CalledAs() != "backup" {
			return unknown(cmd, args)
		}
		return take(cmd, args)
	}
	return cmd
}

func (b *commands) take(ctx context.Context, c session.Call) error {
	done, err := runJob(ctx, c, adminclient.BackupRequest{Kind: "backup", Store: b.store})
	if done.Backup == nil {
		return err
	}
	c.Warn(slices.Concat(done.Backup.Warnings, done.Notes)...)
	return cmp.Or(err, c.Show(done.Backup, func() {
		c.Out.Line("Took the backup %s: %s, of which %s are new.", done.Backup.ID, contentOf(done.Backup),
			units.RoughSize(done.Backup.NewBytes))
		printLosses(c, done.Missing, done.MissingLedgers)
	}))
}

func contentOf(b *adminclient.Backup) string {
	return units.Plural(b.Partitions, "partition") + " with " + units.RoughSize(b.Bytes)
}

func (b *commands) list(ctx context.Context, c session.Call) error {
	all, err := c.Admin.Backups(ctx, b.store)
	if err != nil {
		return err
	}
	cluster := func(uuid string) string {
		if uuid == all.Cluster {
			return uuid + " (this one)"
		}
		if slices.Contains(all.Adopted, uuid) {
			return uuid + " (adopted)"
		}
		return uuid
	}
	return c.Show(all, func() {
		var rows [][]string
		for _, backup := range all.Backups {
			c.Warn(backup.Warnings...)
			age := "unreadable"
			if !backup.Time.IsZero() {
				age = units.Age(time.Since(backup.Time))
			}
			of := cluster(backup.Cluster)
			if backup.TakenBy != "" {
				of = backup.TakenBy + " (adopted)"
			} else if slices.Contains(all.OtherHistory, backup.ID) {
				of = backup.Cluster + " (another history of it)"
			}
			if backup.MissingLedgers > 0 {
				c.Warn(fmt.Sprintf("%s was taken without %s. geminga backup verify %[1]s has the details.",
					backup.ID, units.Plural(backup.MissingLedgers, "missing ledger")))
			}
			rows = append(rows, []string{
				backup.ID, age, units.Count(backup.Partitions), units.RoughSize(backup.Bytes), units.RoughSize(backup.NewBytes),
				backup.ClusterName + " " + of,
			})
		}
		c.Table([]string{"BACKUP", ">AGE", ">PARTITIONS", ">SIZE", ">NEW", "CLUSTER"}, rows,
			"The store "+all.Store+" has no backup. geminga backup takes one.")
		for _, h := range all.Holds {
			c.Out.Line("The cluster %s was restored or cloned from %s, and holds objects of it.", cluster(h.Holder), cluster(h.Source))
		}
	})
}

func (b *commands) newest(ctx context.Context, c session.Call) (string, error) {
	all, err := c.Admin.Backups(ctx, b.store)
	for _, backup := range slices.Backward(all.Backups) {
		if backup.Cluster == all.Cluster && backup.TakenBy == "" && !slices.Contains(all.OtherHistory, backup.ID) {
			return backup.ID, nil
		}
	}
	return "", cmp.Or(err, session.Fail(session.NotFound, errors.New("this cluster has no backup"),
		"Name one of another cluster; geminga backup list shows them."))
}

func (b *commands) verify(ctx context.Context, c session.Call) (err error) {
	r := adminclient.BackupRequest{Kind: "verify", Store: b.store}
	if len(c.Args) > 0 {
		r.Backup = c.Args[0]
	} else {
		r.Backup, err = b.newest(ctx, c)
		if err != nil {
			return err
		}
	}
	done, err := runJob(ctx, c, r)
	if isIncomplete(err) {
		done.Backup.Missing, done.Backup.MissingLedgers = done.Missing, done.MissingLedgers
		err = session.Fail(session.Failed, err, "")
		c.Warn(done.Notes...)
		return cmp.Or(err, c.Show(done.Backup, func() { printLosses(c, done.Missing, done.MissingLedgers) }))
	}
	if err != nil {
		return err
	}
	return c.Show(done.Backup, func() { c.Out.Line("The backup %s is whole: %s.", done.Backup.ID, contentOf(done.Backup)) })
}

func (b *commands) prune(ctx context.Context, c session.Call) error {
	r, question := adminclient.BackupRequest{Kind: "prune"}, ""
	if b.olderThan > 0 {
		r.OlderThanSeconds = max(1, int64(b.olderThan.Seconds()))
		question = "This deletes the backups that are older than " + units.Duration(b.olderThan) + ", except for the newest."
	}
	return b.collect(ctx, c, r, question)
}

func (b *commands) delete(ctx context.Context, c session.Call) error {
	return b.collect(ctx, c, adminclient.BackupRequest{Kind: "prune", Backup: c.Args[0]}, "This deletes the backup "+c.Args[0]+".")
}

func (b *commands) release(ctx context.Context, c session.Call) error {
	return b.collect(ctx, c, adminclient.BackupRequest{Kind: "release", Holder: c.Args[0]},
		"The cluster "+c.Args[0]+" loses the messages that it has restored from this one, also in its backups. "+
			"The command is refused if that cluster is running, but cannot tell whether it is only stopped.")
}

func (b *commands) collect(ctx context.Context, c session.Call, r adminclient.BackupRequest, question string) error {
	if question != "" {
		if err := c.Confirm(ctx, func() ([]string, error) { return []string{question}, nil }); err != nil {
			return err
		}
	}
	r.Store = b.store
	done, err := runJob(ctx, c, r)
	if err != nil {
		return err
	}
	return c.Show(done.Collected, func() {
		if r.Holder != "" {
			c.Out.Line("This cluster no longer keeps objects for %s.", r.Holder)
		}
		c.Out.Line("Deleted %s and %s with %s.", units.Plural(len(done.Collected.Backups), "backup"),
			units.Plural(done.Collected.Objects, "object"), units.RoughSize(done.Collected.Bytes+done.Collected.VersionedBytes))
		if stores := done.Collected.Versioned; len(stores) > 0 {
			c.Out.Line("The bucket of %s keeps versions, so %s of those stay there until a lifecycle rule expires noncurrent versions.",
				strings.Join(stores, " and "), units.RoughSize(done.Collected.VersionedBytes))
		}
	})
}
