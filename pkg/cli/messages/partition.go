package messages

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
)

// numberFlag is the value of --partition or --offset.
type numberFlag struct {
	value int64
	given bool
}

func (f *numberFlag) Type() string { return "int" }

func (f *numberFlag) String() string { return strconv.FormatInt(f.value, 10) }

func (f *numberFlag) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return errors.New("it must be a whole number, 0 or more")
	}
	*f = numberFlag{int64(n), true}
	return nil
}

// partition returns the chosen partition of the connection's topic, or all of that. As for Kafka's clients, a topic without
// partitions is partition 0.
func (c connection) partition(ctx context.Context, f numberFlag) (naming.TopicName, error) {
	if !f.given {
		return c.topic, nil
	}
	if c.topic.Partition >= 0 {
		return c.topic, session.Invalidf("%s is a partition already", session.Short(c.topic.String()))
	}
	n, err := c.Partitions(ctx, c.topic.String())
	switch {
	case err != nil, n == 0 && f.value == 0:
		return c.topic, err
	case f.value >= int64(n):
		err = fmt.Errorf("%s has %s, and none with the number %d", session.Short(c.topic.String()), units.Plural(n, "partition"),
			f.value)
		return c.topic, session.Fail(session.NotFound, err, "Partitions count from 0.")
	}
	return c.topic.WithPartition(int(f.value)), nil
}
