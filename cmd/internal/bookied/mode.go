package bookied

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// operator holds the commands that change a running bookie's mode. The mode is a record in the metadata, so it can be set
// while the bookie is down, and setting it again changes nothing.
type operator struct{ out io.Writer }

// modeFlags are the flags of decommission and read-only.
type modeFlags struct {
	*flag.FlagSet
	bookies, id, conf string
	sets              daemon.Sets
}

func (o operator) flags(name string) *modeFlags {
	f := &modeFlags{FlagSet: flag.NewFlagSet("bookied "+name, flag.ContinueOnError)}
	f.StringVar(&f.bookies, "bookies", "", "host:port of some bookies of the cluster, separated by commas")
	f.StringVar(&f.id, "id", "", "id of the bookie that the order is for")
	f.StringVar(&f.conf, "conf", "", "settings file of a bookie, for its TLS files")
	f.Var(&f.sets, "set", "name=value of a TLS setting, such as clusterSecretsDirectory; may be repeated")
	return f
}

// connect parses the arguments, opens a client and surveys the cluster.
func (f *modeFlags) connect(ctx context.Context, args []string) (*bookieclient.Client, *placement.Survey, error) {
	if err := f.Parse(args); err != nil {
		return nil, nil, err
	}
	if f.NArg() > 0 {
		return nil, nil, fmt.Errorf("%s: unexpected %q", f.Name(), f.Arg(0))
	}
	if f.bookies == "" || f.id == "" {
		return nil, nil, fmt.Errorf("%s needs --bookies and --id", f.Name())
	}
	tls, err := operatorTLS(f.conf, f.sets)
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, tls.Close)
	bookies := strings.Split(f.bookies, ",")
	c, err := bookieclient.Open(bookieclient.Options{Bookies: bookies, Dial: tls.Dialer()})
	if err != nil {
		return nil, nil, err
	}
	s, err := survey(ctx, c)
	if err != nil {
		c.Shutdown()
		return nil, nil, errors.Join(err, tls.Diagnose(ctx, bookies))
	}
	return c, s, nil
}

// progressInterval is how often decommission polls its progress.
const progressInterval = time.Second

// decommission moves a bookie's replicas, that of the metadata group included, to other bookies. By default it waits for that;
// the move goes on if the command is interrupted.
func (o operator) decommission(ctx context.Context, args []string) error {
	f := o.flags("decommission")
	cancel := f.Bool("cancel", false, "take the order back; what has moved already stays there")
	wait := f.Bool("wait", true, "wait until the bookie holds nothing any more, and print how far it is")
	c, s, err := f.connect(ctx, args)
	if err != nil {
		return err
	}
	defer c.Shutdown()
	mode, err := s.Mode(f.id)
	if err != nil {
		return err
	}
	if !mode.Decommission {
		err := checkRegistered(s, f.id)
		if err == nil && !*cancel {
			err = mayLeave(s, f.id)
		}
		if err != nil {
			return err
		}
	}
	order := func(m *metadata.BookieMode) {
		m.Decommission, m.UntilRestart = !*cancel, false
		if *cancel {
			m.Successor = ""
		}
	}
	if err := setMode(ctx, c, f.id, order); err != nil {
		return err
	}
	if *cancel || !*wait {
		fmt.Fprintf(o.out, "bookie %s: decommission %t\n", f.id, !*cancel)
		return nil
	}
	return o.awaitDecommission(ctx, c, f.id)
}

// checkRegistered refuses a misspelled id.
func checkRegistered(s *placement.Survey, id string) error {
	if !s.Known(id) {
		return fmt.Errorf("no bookie %q is registered; registered are %s", id, strings.Join(ids(s), ", "))
	}
	return nil
}

// mayLeave refuses a decommission that could never finish, because no bookie can take over some ledger group.
func mayLeave(s *placement.Survey, id string) error {
	stuck, err := s.Stuck(id)
	// the bookie may keep that replica: see awaitDecommission
	stuck = slices.DeleteFunc(stuck, func(g ledger.GroupID) bool { return g == ledger.MetadataGroup })
	if err == nil && len(stuck) > 0 {
		err = fmt.Errorf("bookie %s cannot leave: no other bookie that runs and takes entries could hold ledger groups %v", id, stuck)
	}
	return err
}

func ids(s *placement.Survey) []string {
	var out []string
	for _, b := range s.Bookies {
		out = append(out, b.ID)
	}
	slices.Sort(out)
	return out
}

// stuckPolls is how many polls in a row must find no replacement for a member of the metadata group before the wait ends.
const stuckPolls = 3

// awaitDecommission prints a line whenever a replica has moved. It returns when the bookie holds nothing, or only a replica of
// the metadata group that no other bookie can take, as when all bookies are members.
func (o operator) awaitDecommission(ctx context.Context, c *bookieclient.Client, id string) error {
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	last, looks := "", 0
	for {
		s, err := survey(ctx, c)
		if err != nil {
			return err
		}
		stuck, err := s.Stuck(id)
		if err != nil {
			return err
		}
		line, ledgers, member := remainingReplicas(s, id)
		if line != last {
			last = line
			fmt.Fprintf(o.out, "%d ledger groups to go:%s\n", ledgers, line)
		}
		looks++
		if !member || !slices.Contains(stuck, ledger.MetadataGroup) {
			looks = 0
		}
		if ledgers == 0 && (!member || looks >= stuckPolls) {
			fmt.Fprintf(o.out, "bookie %s holds no ledgers any more\n", id)
			if member {
				fmt.Fprintf(o.out, "it is a member of the metadata group, nobody else could be one, and it must go on running for that\n")
			}
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.New("no longer waiting; the replicas go on moving")
		}
	}
}

// remainingReplicas describes the replicas that a bookie still holds, counts those of ledger groups, and reports whether it is a
// member of the metadata group.
func remainingReplicas(s *placement.Survey, id string) (line string, ledgers int, member bool) {
	var b strings.Builder
	for _, g := range s.Holding(id) {
		name := fmt.Sprintf("group %d", g.ID)
		if g.ID == ledger.MetadataGroup {
			name, member = "metadata", true
		} else {
			ledgers++
		}
		if slices.Contains(g.Replicas, id) {
			fmt.Fprintf(&b, " %s waits", name)
			continue
		}
		applied, of := s.Progress(&g)
		fmt.Fprintf(&b, " %s to %s (%d of %d entries)", name, strings.Join(g.Replicas, ","), applied, of)
	}
	return b.String(), ledgers, member
}

// readOnly makes the groups that a bookie leads refuse entries, or accept them again.
func (o operator) readOnly(ctx context.Context, args []string) error {
	f := o.flags("read-only")
	off := f.Bool("off", false, "take entries again")
	c, s, err := f.connect(ctx, args)
	if err != nil {
		return err
	}
	defer c.Shutdown()
	if err := checkRegistered(s, f.id); err != nil {
		return err
	}
	if err := setMode(ctx, c, f.id, func(m *metadata.BookieMode) { m.ReadOnly = !*off }); err != nil {
		return err
	}
	fmt.Fprintf(o.out, "bookie %s: read-only %t\n", f.id, !*off)
	return nil
}

// clusterReader is the part of a bookieclient.Client that survey needs.
type clusterReader interface {
	ListSync(ctx context.Context, prefix string) ([]metadata.Item, error)
	Status(ctx context.Context, also ...string) map[string]*bookiepb.StatusResponse
}

// survey reads the records of the bookies, their modes and the groups, and asks each bookie for its status.
func survey(ctx context.Context, c clusterReader) (*placement.Survey, error) {
	s, err := placement.ReadSurvey(func(prefix string) ([]metadata.Item, error) { return c.ListSync(ctx, prefix) })
	if err != nil {
		return nil, err
	}
	for _, status := range c.Status(ctx, s.Addresses()...) { // a new client may not know them all yet
		s.AddStatus(status)
	}
	return s, nil
}

// setMode changes a bookie's mode by compare-and-set.
func setMode(ctx context.Context, c *bookieclient.Client, id string, change func(*metadata.BookieMode)) error {
	key := metadata.BookieModeKey(id)
	for {
		it, err := c.GetSync(ctx, key)
		if err != nil {
			return err
		}
		var mode metadata.BookieMode
		if it.Version != 0 {
			if err := json.Unmarshal(it.Value, &mode); err != nil {
				return fmt.Errorf("record %s: %w", key, err)
			}
		}
		was := mode
		change(&mode)
		if mode == was {
			return nil
		}
		value, err := json.Marshal(mode)
		if err != nil {
			return err
		}
		out, err := c.CommitSync(ctx, metadata.Txn{}.If(key, it.Version).Then(metadata.Put(key, value)))
		if err != nil {
			return err
		}
		if !errors.Is(out.Err, metadata.ErrBadVersion) {
			return out.Err
		}
		// Another operator has changed the mode meanwhile: apply this change on top of theirs.
	}
}
