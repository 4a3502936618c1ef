package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// restore is one run of the command.
type restore struct {
	tenant, namespace, topic, as string
	offsetGap                    string
	request                      adminclient.BackupRequest
}

// Restore returns the command that brings a backup back.
func Restore(s *session.Session) *cobra.Command {
	r := &restore{request: adminclient.BackupRequest{Kind: "restore"}}
	cmd := s.AdminCommand("restore BACKUP", "Restore a backup into an empty cluster, or a part of it into a running one", r.run)
	cmd.Long = "The brokers serve the restored messages from the object store, so nothing is copied. A restore " +
		"never overwrites a topic.\n" +
		"If a restore is interrupted, run the same command again.\n\n" +
		"New records get Kafka offsets of 16 digits, so that a consumer which has read beyond the backup skips none of them.\n" +
		"Spark with maxOffsetsPerTrigger never gets through that gap. With --offset-gap N, new records begin N after the backup's\n" +
		"end. N must be at least the number of records and transaction markers that any partition has taken since the backup,\n" +
		"or else such a consumer skips new records or loses its position."
	cmd.Example = "  geminga restore 20260131-140000-250kxqa\n" +
		"  geminga restore 20260131-140000-250kxqa --topic orders --as orders-restored\n" +
		"  geminga restore 20260131-140000-250kxqa --namespace acme/shop --skip-existing\n" +
		"  geminga restore 20260131-140000-250kxqa --topic clicks --offset-gap 5000000"
	f := cmd.Flags()
	f.StringVar(&r.tenant, "tenant", "", "only this `TENANT`")
	f.StringVarP(&r.topic, "topic", "t", "", "only this `TOPIC`")
	f.StringVar(&r.as, "as", "", "another `NAME` for the tenant, the namespace or the topic")
	f.BoolVar(&r.request.SkipExisting, "skip-existing", false, "skip the topics that exist, and restore the others")
	f.BoolVar(&r.request.WithReplication, "with-replication", false, "keep geo-replication on, and send what had not been sent")
	f.StringVar(&r.offsetGap, "offset-gap", "", "new records begin `N` offsets after the backup's end; 0: no gap (default: a very large gap)")
	f.StringVar(&r.request.Store, "store", "", "the `NAME` of an object store of the brokers (default: backupStore)")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		// An unset variable of a script must not turn the restore of a part into that of everything.
		for _, name := range []string{"tenant", "namespace", "topic", "as", "offset-gap"} {
			if flag := cmd.Flag(name); flag.Changed && flag.Value.String() == "" {
				return session.Invalidf("--%s is empty", name)
			}
		}
		r.namespace = s.Flags().Given.Namespace
		return r.setOffsetGap()
	}
	return cmd
}

// setOffsetGap reads a decimal number. A flag of the type int would take 0100 for 64.
func (r *restore) setOffsetGap() error {
	r.request.OffsetGap = nil
	if r.offsetGap == "" {
		return nil
	}
	gap, err := strconv.ParseInt(r.offsetGap, 10, 64)
	if err != nil {
		return session.Invalidf("--offset-gap takes a number of records, not %q", r.offsetGap)
	}
	r.request.OffsetGap = &gap
	return nil
}

// setScope takes --namespace for the scope, unless it only says where a --topic is.
func (r *restore) setScope(c session.Call) (err error) {
	r.request.Backup, r.request.As = c.Args[0], r.as
	switch {
	case r.tenant != "" && (r.namespace != "" || r.topic != ""):
		return session.Invalidf("--tenant cannot be combined with --namespace or --topic")
	case strings.Contains(r.tenant, "/"):
		return session.Invalidf("%q is not a tenant name; for a namespace, use --namespace", r.tenant)
	case r.tenant != "":
		r.request.Only = r.tenant
	case r.topic != "":
		r.request.Only, r.request.As, err = r.topicNames(c)
	case r.namespace != "":
		_, err = session.ParseNamespace(r.namespace)
		r.request.Only = r.namespace
	case r.as != "":
		return session.Invalidf("--as needs --tenant, --namespace or --topic")
	}
	return err
}

// topicNames keeps a topic in its namespace if --as names none.
func (r *restore) topicNames(c session.Call) (only, as string, _ error) {
	from, err := c.AnyTopic(r.topic)
	switch {
	case err != nil || r.as == "":
		return from.String(), "", err
	case !strings.Contains(r.as, "/"):
		return from.String(), from.WithLocal(r.as).String(), nil
	}
	to, err := c.AnyTopic(r.as)
	return from.String(), to.String(), err
}

func (r *restore) run(ctx context.Context, c session.Call) error {
	if err := r.setScope(c); err != nil {
		return err
	}
	done, err := runJob(ctx, c, r.request)
	if err != nil && !isIncomplete(err) {
		return err
	}
	if r.request.Only != "" {
		notes, failure := r.commitOffsets(ctx, c)
		done.Restored.Notes = append(done.Restored.Notes, notes...)
		err = cmp.Or(failure, err)
	}
	shown := c.Show(done, func() {
		c.Out.Line("Restored %s with %s, as of %s.", units.Plural(done.Restored.Partitions, "partition"),
			units.RoughSize(done.Restored.Bytes), done.Backup.Time.Local().Format(time.RFC3339))
		for _, note := range done.Restored.Notes {
			c.Out.Line("note: %s", terminal.Escape(note, ""))
		}
		printLosses(c, done.Missing, done.MissingLedgers)
	})
	return cmp.Or(err, shown)
}

// commitOffsets gives Kafka's groups the offsets that they had in the restored topics. It leaves an offset that a group has
// committed there since, so that the command can be run again.
func (r *restore) commitOffsets(ctx context.Context, c session.Call) (notes []string, _ error) {
	offsets, err := c.Admin.BackupOffsets(ctx, r.request)
	if err != nil {
		return nil, session.Fail(session.CodeOf(err), fmt.Errorf("the offsets of Kafka consumer groups were not restored: %w", err),
			"Run the same command again.")
	}
	byGroup := map[string][]adminclient.GroupOffset{}
	for _, o := range offsets {
		byGroup[o.Group] = append(byGroup[o.Group], o)
	}
	var failed []error
	for _, id := range slices.Sorted(maps.Keys(byGroup)) {
		switch n, err := commitMissing(ctx, c, id, byGroup[id]); {
		case err != nil:
			failed = append(failed, fmt.Errorf("the offsets of the group %s were not restored: %w", id, err))
		case n > 0:
			notes = append(notes, fmt.Sprintf("The Kafka group %s has its offsets in %s again.", id, units.Plural(n, "partition")))
		}
	}
	if len(failed) == 0 {
		return notes, nil
	}
	return notes, session.Fail(session.CodeOf(failed[0]), errors.Join(failed...),
		"The topics are restored. If the group is to read them, stop its consumers, and run the same command again.")
}

func commitMissing(ctx context.Context, c session.Call, id string, offsets []adminclient.GroupOffset) (n int, _ error) {
	group, err := c.Admin.KafkaGroup(ctx, id)
	if err != nil && session.CodeOf(err) != session.NotFound {
		return 0, err
	}
	has := map[adminclient.GroupOffset]bool{}
	for _, p := range group.Partitions {
		has[adminclient.GroupOffset{Topic: p.Topic, Partition: p.Partition}] = p.Offset != nil
	}
	reset := adminclient.GroupReset{Offsets: map[string]map[int]int64{}}
	for _, o := range offsets {
		if o.Offset < 0 || has[adminclient.GroupOffset{Topic: o.Topic, Partition: o.Partition}] {
			continue
		}
		if reset.Offsets[o.Topic] == nil {
			reset.Offsets[o.Topic] = map[int]int64{}
		}
		reset.Offsets[o.Topic][o.Partition] = o.Offset
		n++
	}
	if n == 0 {
		return 0, nil
	}
	_, err = c.Admin.ResetKafkaGroup(ctx, id, reset)
	return n, err
}
