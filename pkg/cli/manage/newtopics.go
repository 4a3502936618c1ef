package manage

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

const noLimit = -1

// creation is one run of topics create.
type creation struct {
	partitions               uint16
	retention, retentionSize string
	configPairs              []string
	kafka, mayExist          bool

	millis, bytes *int64 // of the retention; nil: not given
	configs       map[string]string
}

func createTopics(s *session.Session) *cobra.Command {
	n := &creation{}
	cmd := s.AdminCommand("create NAME...", "Create topics", n.run)
	cmd.Long = "Creates topics. With --kafka or --config, they are Kafka topics. Those are always partitioned, keep messages\n" +
		"as Kafka does, and are never deleted as inactive. Keys are assigned to partitions as by Kafka's Java producer."
	cmd.Example = "  geminga topics create acme/shop/orders --partitions 4 --retention 7d\n" +
		"  geminga topics create prices --partitions 6 --config cleanup.policy=compact"
	f := cmd.Flags()
	f.Uint16VarP(&n.partitions, "partitions", "p", 0,
		"the `NUMBER` of partitions; by default none, or the broker's default for a Kafka topic")
	f.StringVar(&n.retention, "retention", "", "keep acknowledged messages for this `DURATION`, such as 7d, or unlimited")
	f.StringVar(&n.retentionSize, "retention-size", "",
		"keep at most this `SIZE` of acknowledged messages in each partition, such as 10GiB, or unlimited")
	f.StringArrayVarP(&n.configPairs, "config", "c", nil, "a Kafka topic config, as `NAME=VALUE`; can be repeated")
	f.BoolVar(&n.kafka, "kafka", false, "create a Kafka topic; --config implies this")
	addMayExist(cmd, &n.mayExist)
	cmd.PreRunE = func(*cobra.Command, []string) error { return session.Invalid(n.parseFlags()) }
	return cmd
}

func (n *creation) parseFlags() (err error) {
	n.millis, err = parseLimit("--retention", n.retention, func(text string) (int64, error) {
		d, err := units.ParseDuration(text)
		return d.Milliseconds(), err
	})
	if err != nil {
		return err
	}
	n.bytes, err = parseLimit("--retention-size", n.retentionSize, units.ParseSize)
	if err != nil {
		return err
	}
	n.configs, err = parseConfigs(n.configPairs)
	if err != nil {
		return err
	}
	n.kafka = n.kafka || len(n.configs) > 0
	for name, limit := range map[string]*int64{"retention.ms": n.millis, "retention.bytes": n.bytes} {
		if limit == nil {
			continue
		}
		if _, set := n.configs[name]; set {
			return fmt.Errorf("give %s by its flag or by --config, not both", name)
		}
		n.configs[name] = strconv.FormatInt(*limit, 10)
	}
	return nil
}

// parseLimit returns nil for a flag that is not given.
func parseLimit(flag, text string, parse func(string) (int64, error)) (*int64, error) {
	switch text {
	case "":
		return nil, nil
	case "unlimited", "forever", "-1":
		return new(int64(noLimit)), nil
	}
	limit, err := parse(text)
	if err == nil && limit == 0 {
		err = errors.New("it must be more than 0")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return &limit, nil
}

func (n *creation) run(ctx context.Context, c session.Call) error {
	for _, text := range c.Args {
		name, err := c.Topic(text)
		if err != nil {
			return err
		}
		if (n.kafka || n.retains()) && (!name.IsPersistent() || name.Partition >= 0) {
			return session.Invalidf("%s is not persistent, or is a partition, so it cannot have a retention or configs", name)
		}
		t, err := n.create(ctx, c, adminclient.Topic{Name: name, Partitions: int(n.partitions)})
		if err == nil && !n.kafka && n.retains() {
			if err := c.Admin.SetRetention(ctx, name, inUnits(n.millis, 60_000), inUnits(n.bytes, 1<<20)); err != nil {
				err = fmt.Errorf("%s is created, but without its retention: %w", describeTopic(t), err)
				return session.Fail(session.CodeOf(err), err, "Set it with geminga policies set "+text+" retention.")
			}
		}
		if err := created(c, "topic", describeTopic(t), err, n.mayExist); err != nil {
			return session.HintOn(session.NotFound, err,
				"Create it with geminga namespaces create "+name.NamespaceName().String()+".")
		}
	}
	return nil
}

func (n *creation) retains() bool { return n.millis != nil || n.bytes != nil }

func (n *creation) create(ctx context.Context, c session.Call, t adminclient.Topic) (adminclient.Topic, error) {
	if n.kafka {
		return c.Admin.CreateKafkaTopic(ctx, t, n.configs)
	}
	return t, c.Admin.CreateTopic(ctx, t)
}

// inUnits rounds up. The half of a retention that is not given has no limit.
func inUnits(limit *int64, unit int64) int64 {
	if limit == nil || *limit == noLimit {
		return noLimit
	}
	return (*limit-1)/unit + 1
}
