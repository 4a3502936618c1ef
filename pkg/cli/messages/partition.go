package messages

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
)

// partitionFlag is the value of --partition.
type partitionFlag struct {
	number int
	given  bool
}

func (f *partitionFlag) add(cmd *cobra.Command, usage string) { cmd.Flags().Var(f, "partition", usage) }

func (f *partitionFlag) Type() string { return "int" }

func (f *partitionFlag) String() string { return strconv.Itoa(f.number) }

func (f *partitionFlag) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return errors.New("partitions count from 0")
	}
	*f = partitionFlag{int(n), true}
	return nil
}

// of returns the chosen partition of the connection's topic, or all of that. As for Kafka's clients, a topic without partitions is
// partition 0.
func (f *partitionFlag) of(ctx context.Context, c connection) (naming.TopicName, error) {
	if !f.given {
		return c.topic, nil
	}
	if c.topic.Partition >= 0 {
		return c.topic, session.Invalidf("%s is a partition already", session.Short(c.topic.String()))
	}
	n, err := c.Partitions(ctx, c.topic.String())
	switch {
	case err != nil, n == 0 && f.number == 0:
		return c.topic, err
	case f.number >= n:
		err = fmt.Errorf("%s has %s, and none with the number %d", session.Short(c.topic.String()), units.Plural(n, "partition"), f.number)
		return c.topic, session.Fail(session.NotFound, err, "Partitions count from 0.")
	}
	return c.topic.WithPartition(f.number), nil
}
